package memberfile

import (
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFromAgent(t *testing.T) {
	caOf := func(name string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(name)}))
	}
	dir, ca := t.TempDir(), caOf("lab")
	text, _ := json.Marshal(Agent{Endpoints: []string{"https://a:1"}, CAs: Fingerprints(ca), ID: "one", Members: []string{"https://b:1", "http://c:1"}})
	if err := os.WriteFile(filepath.Join(dir, AgentFile), text, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, ca, endpoint, saved string
		want                      []string
	}{
		{"the same ID", ca, "x:1", "one", []string{"https://b:1"}},
		{"no ID, the same endpoint", ca, "a:1", "", []string{"https://b:1"}},
		{"no ID, another endpoint", ca, "x:1", "", nil},
		{"another ID", ca, "a:1", "two", nil},
		{"another CA", caOf("other"), "a:1", "one", nil},
		{"no CA", "", "a:1", "one", nil},
	} {
		if _, got := FromAgent(dir, test.ca, []string{test.endpoint})(test.saved); !slices.Equal(got, test.want) {
			t.Errorf("%s: got the members %v, want %v", test.name, got, test.want)
		}
	}
}
