package audit

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"time"
)

// claimLine returns the line of a claim on the named provider.
func claimLine(t testing.TB, provider string) []byte {
	t.Helper()
	const consumer = "c0ffee00-0000-4000-8000-000000000001"
	r := Record{Kind: Change, Time: time.Unix(1, 0), User: "u", Changes: []Value{{Kind: "consumer", Name: consumer, Before: "x"}}}
	r.addTarget("consumer", consumer)
	r.addTarget("provider", provider)
	line, _, err := appendLine(nil, lineHash{}, &r)
	if err != nil {
		t.Fatal(err)
	}
	return line
}

// standardStrings is like jsonStrings, but uses encoding/json.
func standardStrings(line []byte, yield func(text string, isKey bool)) {
	d := json.NewDecoder(bytes.NewReader(line))
	for {
		token, err := d.Token()
		if err != nil {
			return
		}
		if text, ok := token.(string); ok {
			yield(text, line[d.InputOffset()] == ':')
		}
	}
}

func TestJSONStringsMatchesEncodingJSON(t *testing.T) {
	type found struct {
		escaped string
		isKey   bool
	}
	for _, name := range []string{"host", "", `a"b\`, `\\`, `":`, "ж<&>\u2028\n"} {
		line := claimLine(t, name)
		var got, want []found
		for text, isKey := range jsonStrings(line) {
			got = append(got, found{string(text), isKey})
		}
		standardStrings(line, func(text string, isKey bool) { want = append(want, found{string(jsonEscape(text)), isKey}) })
		if len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("%q: got %v\nwant %v", name, got, want)
		}
	}
}

func BenchmarkJSONStrings(b *testing.B) {
	line := claimLine(b, "host-17")
	b.Run("own", func(b *testing.B) {
		for b.Loop() {
			jsonStrings(line)(func([]byte, bool) bool { return true })
		}
	})
	b.Run("standard", func(b *testing.B) {
		for b.Loop() {
			standardStrings(line, func(string, bool) {})
		}
	})
}
