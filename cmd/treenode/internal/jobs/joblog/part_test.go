package joblog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPrintShowsOnlyNewOutputAlsoAfterTruncation(t *testing.T) {
	p := &part{path: filepath.Join(t.TempDir(), "log")}
	for _, step := range []struct{ file, want string }{
		{"one\n", "one\n"}, {"one\n", ""}, {"one\ntwo\n", "two\n"}, {"three\n", "three\n"}, {"", ""}, {"four\nfive\n", "four\nfive\n"},
	} {
		if err := os.WriteFile(p.path, []byte(step.file), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := p.print(&out, "00000001"); err != nil || out.String() != step.want {
			t.Errorf("once the file is %q: got %q and the error %v, want %q", step.file, out.String(), err, step.want)
		}
	}
}
