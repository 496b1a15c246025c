package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestManPages(t *testing.T) {
	dir := t.TempDir()
	if err := writeManPages(newRoot(), dir, time.Unix(0, 0).UTC()); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "treenode-claim-extend.1")) //nolint:gosec // the test's directory
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`.TH TREENODE-CLAIM-EXTEND 1 "Jan 1970"`, "manual\"\n.nr HY 0\n.nh\n", ".SH NAME\ntreenode\\-claim\\-extend \\- ",
		".B\n\\-\\-dry\\-run\n", "(default 30s)", ".EX\n  treenode claim extend", `treenode\-claim(1)`,
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("got the page\n%s\nwant one with %q", page, want)
		}
	}
}

func TestRoffLinesAreText(t *testing.T) {
	if got, want := roffLines(".so x\n'a' \\n ~/^"), "\\&.so x\n\\(aqa\\(aq \\en \\(ti/\\(ha\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
