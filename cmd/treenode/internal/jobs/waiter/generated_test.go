package waiter

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/transport/wire"
)

func TestOnlyAChangeDuringAPredecessorWithAnotherScriptMayBeFromIt(t *testing.T) {
	at := func(minute int64) *time.Time { return new(time.Unix(60*minute, 0)) }
	project := t.TempDir()
	for _, name := range []string{"train.sh", "other.sh"} {
		if err := os.WriteFile(filepath.Join(project, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	change := &scriptChange{path: filepath.Join(project, "train.sh"), at: *at(5)}
	during, later := wire.Job{StartedAt: at(1), EndedAt: at(6)}, wire.Job{StartedAt: at(6), EndedAt: at(9)}
	type link struct {
		record wire.Job
		script string // "" if the job's order cannot be read
	}
	for name, c := range map[string]struct {
		chain []link // the last job first
		want  bool
	}{
		"while it ran":                        {[]link{{during, "other.sh"}}, true},
		"while it ran elsewhere":              {[]link{{during, ""}}, true},
		"as it ended":                         {[]link{{wire.Job{StartedAt: at(1), EndedAt: at(5)}, "other.sh"}}, true},
		"while it waited":                     {[]link{{later, "other.sh"}}, false},
		"after its end":                       {[]link{{wire.Job{StartedAt: at(1), EndedAt: at(4)}, "other.sh"}}, false},
		"in an earlier part":                  {[]link{{wire.Job{StartedAt: at(6), EndedAt: at(9), Part: 2}, "other.sh"}}, true},
		"a restore has undone it":             {[]link{{wire.Job{}, "other.sh"}}, true},
		"while it ran that script":            {[]link{{during, "train.sh"}}, false},
		"that script by another path":         {[]link{{during, "./train.sh"}}, false},
		"while its predecessor ran":           {[]link{{later, "other.sh"}, {during, "other.sh"}}, true},
		"its predecessor is unknown":          {[]link{{later, ""}, {during, "train.sh"}}, true},
		"its predecessor ran that script":     {[]link{{later, "other.sh"}, {during, "train.sh"}}, false},
		"before the start of the whole chain": {[]link{{later, "other.sh"}, {later, "other.sh"}}, false},
	} {
		d := store{Dir(t.TempDir()), OSDisk{}}
		records := map[string]wire.Job{}
		for i, l := range c.chain {
			o := &Order{Format: orderFormat}
			o.Job.ID = idOf(i + 1)
			o.Job.Shell = &order.ShellScript{Path: []byte(project + "/" + l.script)}
			l.record.ID, l.record.Log = o.Job.ID, "job.log"
			if i+1 < len(c.chain) {
				l.record.After, o.AfterFile = "earlier", idOf(i+2)
			}
			records[o.Job.ID] = l.record
			if err := d.writeFile(o.Job.ID, []byte(o.Job.ID)); err != nil {
				t.Fatal(err)
			}
			if l.script != "" {
				d.retire(*o)
			}
		}
		got, err := change.mayBeFromPredecessor(idOf(1), d.Dir, OrdersIn(d.Dir), func(ids []string) (wire.JobList, error) {
			return wire.JobList{Jobs: []wire.Job{records[ids[0]]}}, nil
		})
		if got != c.want || err != nil {
			t.Errorf("%s: got %t and the error %v, want %t", name, got, err, c.want)
		}
	}
}
