package dispatch

import (
	"os"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

// One environment stands for both machines: it is changed between the two sides of the check.
func TestEditableInstallsAreCompared(t *testing.T) {
	for name, c := range map[string]struct {
		here, there string
		copies      bool
		leftOut     bool
	}{
		"the same path":             {here: "~/project/src", there: "~/project/src"},
		"another clone":             {here: "~/project/src", there: "~/project-old/src", leftOut: true},
		"the project's root":        {here: "~/project", there: "~/old", leftOut: true},
		"a link there":              {here: "~/project/src", there: "~/link/src"},
		"a link here":               {here: "~/link/src", there: "~/old/src", leftOut: true},
		"another project":           {here: "~/project-2", there: "~/old"},
		"further projects differ":   {here: "~/project\n~/a", there: "~/b\n~/project"},
		"one of two paths differs":  {here: "~/project\n~/project/lib", there: "~/project\n~/old/lib", leftOut: true},
		"not installed there":       {here: "~/project\n~/a", there: "~/a"},
		"a copy has its own import": {here: "~/project/src", there: "~/old/src", copies: true},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			writeFile(t, root+"/project/.git/HEAD", "", 0o600)
			writeFile(t, root+"/project/scripts/train.py", "", 0o600)
			if err := os.Symlink("project", root+"/link"); err != nil {
				t.Fatal(err)
			}
			install := func(paths string) {
				writeFile(t, root+"/env/lib/python3.11/site-packages/easy-install.pth", strings.ReplaceAll(paths, "~", root), 0o600)
			}
			f := &Fleet{Job: &order.Job{Dir: []byte(root + "/project/scripts"), Env: [][]byte{[]byte("VIRTUAL_ENV=" + root + "/env")}}}
			if c.copies {
				f.Job.Copy = &projectcopy.Copy{}
			}
			install(c.here)
			sent := f.imports()
			install(c.there)
			if got := sent.check(); (got != "") != c.leftOut {
				t.Errorf("got the reason %q, want one: %v", got, c.leftOut)
			}
		})
	}
}
