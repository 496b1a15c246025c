package jobid

import (
	"strings"
	"testing"
)

func TestClaimName(t *testing.T) {
	const id = "0123abcd"
	longest := strings.Repeat("ä", maxClaimNameLen-len(id)-1)
	for name, want := range map[string]string{
		"tests": "tests#" + id, "a#ffffffff": "a#ffffffff#" + id, longest: longest + "#" + id, longest + "x": "", "tests#" + id: "",
	} {
		got := ClaimName(name, id)
		if got != want || (got != "" && JobName(got, id) != name) {
			t.Errorf("%q: got %q, which is read as %q; want %q", name, got, JobName(got, id), want)
		}
	}
}
