package waiter

import (
	"os"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
)

func TestScriptsOf(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"tool", "train.py", "out.py", "plot.R", "job", "data.csv", "folder.py/file"} {
		writeFile(t, dir+"/"+name, name)
	}
	if err := os.Chmod(dir+"/tool", 0o700); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		"./tool data.csv":              "tool",
		"./tool -u train.py out.py":    "tool train.py",
		"python missing.py train.py":   "train.py",
		"python folder.py":             "",
		"Rscript plot.R":               "plot.R",
		"bash job":                     "job",
		"env SEED=1 /usr/bin/bash job": "job",
		"cat job":                      "",
	} {
		args := strings.Fields(command)
		o := &order.Job{Args: dispatch.Convert[[]byte](args), Dir: []byte(dir), Needs: order.NeedsOf(args[0], dir, []string{"PATH=" + dir + "/bin"})}
		var names []string
		for _, s := range (Versions{}).ScriptsOf(o) {
			names = append(names, strings.TrimPrefix(string(s.Path), dir+"/"))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: got the scripts %q, want %q", command, got, want)
		}
	}
}

func TestEachChangedScriptIsReportedOnce(t *testing.T) {
	s := newTestServer(t)
	script := func(name, content string) Script {
		writeFile(t, s.dir.path(name), content)
		return Script{Path: []byte(s.dir.path(name)), Version: versionOf(s.dir.path(name))}
	}
	for n, name := range []string{"kept", "train", "train", "plot"} {
		s.jobs[idOf(n)] = &entry{id: idOf(n), scripts: []Script{script("python", "1"), script(name, "1")}}
	}
	now := []Script{script("kept", "1"), script("train", "2"), script("plot", "2")}
	if got := s.changedScripts(now); len(got) != 2 || !strings.Contains(got[0], "(00000001, 00000002)") {
		t.Errorf("got the warnings %q, want one for jobs 1 and 2, and one for job 3", got)
	}
	if got := s.changedScripts(now); len(got) > 0 {
		t.Errorf("at the next submission: got the warnings %q, want none", got)
	}
}
