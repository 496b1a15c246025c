package document_test

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/input/document"
)

func TestSlipInIndentationIsAnError(t *testing.T) {
	for text, want := range map[string]string{
		"ids:\n- 100\n - 3000\n":                           "f.yaml:3: ids[0]: this list entry would be joined to the value in line 2",
		"ids:\r\n- 1\r\n- 100\r\n\r\n   - 3000\r\n":        "f.yaml:5: ids[1]: this list entry",
		"ids:\n- 100\n -3000\n":                            "f.yaml:3: ids[0]: this list entry",
		"ids:\n- fd00::1\n -fd00::9\n":                     "f.yaml:3: ids[0]: this list entry",
		"ids:\n- fa-16-3e-00-00-01\n -fa-16-3e-00-00-09\n": "f.yaml:3: ids[0]: this list entry",
		"ids:\n- 100\n \u2013 3000\n":                      "f.yaml:3: ids[0]: this list entry",
		"ids:\n- 100\n -\n":                                "f.yaml:3: ids[0]: this list entry",
		"ids:\n- 100\n \u00a0- 3000\n":                     "f.yaml:3: ids[0]: this list entry",
		"ids: 100\n  - 3000\n":                             "f.yaml:2: ids: this list entry",
		"ids: [1 - 2, 100\n  - 3000]\n":                    "f.yaml:2: ids[1]: this list entry",
		"a: x - y\nb:\n- käse: &k !!str ci\n    - lab\n":   "f.yaml:4: b[0].käse: this list entry",
		"a: &k # why\n  ci\n  - lab\n":                     "f.yaml:3: a: this list entry",
		"- 1 - 5\n- a text that\n  goes on\n  - and on\n":  "f.yaml:4: entry 2: this list entry",
		"ids:\n- '100'\n - 3000\n":                         "f.yaml:3: ",
		"ids:\n- 100 # the first\n - 3000\n":               "f.yaml:3: ",
		"ids:\n  - 100\n - 3000\n":                         "f.yaml:3: ",
	} {
		if _, err := document.Read("f.yaml", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want an error that begins with %q", text, err, want)
		}
	}
}

func TestDashesInTextsAreNoSlips(t *testing.T) {
	for _, text := range []string{
		"- 100 - 199\n- 300 - 399\n",
		"- - 1 - 2 # a - b\n  - 3\n",
		"- &a 1 - 2\n- *a\n",
		"- [ä - ö, 1 - 2]\n- b\n",
		"- ä: a-b c\n  d:\n  - e\n",
		"- run it -\n  --with flags\n- b\n",
		"- run it\n  -a with flags\n",
		"- \"100\n  - 199\"\n",
		"- |\n  a\n  - b\n",
	} {
		if _, err := document.Read("f.yaml", []byte(text)); err != nil {
			t.Errorf("%q: got %v, want no error", text, err)
		}
	}
}

func TestStreamLeavesASlipToRead(t *testing.T) {
	streamed, err := document.StreamList("f.yaml", []byte("all:\n- ids:\n  - 100\n   - 3000\n"), "all", func(document.Value) error {
		t.Error("got an element with joined entries, want none")
		return nil
	})
	if streamed || err != nil {
		t.Errorf("got %t and the error %v, want false and no error", streamed, err)
	}
}

// Removing the comma would suit a total, but would turn the ids 100-199 and 300 into 100-199300.
func TestAdviceForACommaSuitsNumbersAndLists(t *testing.T) {
	for _, text := range []string{"{count: 16,384}", "{name: 100-199, 300}"} {
		if err := read(t, text, &settings{}); err == nil || !strings.HasSuffix(err.Error(), "put the whole value in quotes") {
			t.Errorf("%q: got %v, want the advice to use quotes", text, err)
		}
	}
	var s settings
	if err := read(t, `{count: "16,384", name: "100-199, 300"}`, &s); err != nil || s.Count != 16384 || s.Name != "100-199, 300" {
		t.Errorf("with quotes: got %+v and the error %v, want both values", s, err)
	}
}
