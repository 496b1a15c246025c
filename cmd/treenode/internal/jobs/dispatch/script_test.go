package dispatch

import (
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
)

func TestEarlierReleaseGetsAScriptsJobOnlyWhileTheFileIsUnchanged(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.newJob("work")
		f.ShellScript, f.Job.Shell = l.home+"/stored", &order.ShellScript{Path: []byte(l.home + "/job.sh")}
		writeFile(t, f.ShellScript, "submitted", 0o600)
		m := new(machine)
		m.UUID = "other"
		for _, c := range []struct {
			text        string
			isNew, want bool
		}{{"submitted", false, true}, {"edited", false, false}, {"edited", true, true}} {
			writeFile(t, l.home+"/job.sh", c.text, 0o600)
			them := Identity{Host: m.UUID, User: f.Self.User, Cluster: f.cluster(), Inherits: true, RunsStoredScripts: c.isNew}
			if p := f.compare(m, them); (p == nil) != c.want {
				t.Errorf("%+v: got the problem %+v", c, p)
			}
		}
	})
}
