package submit

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// newRetryOf returns a retry that has chosen one job, and that stores no archives.
func newRetryOf(o *waiter.Order, record wire.Job) *Retry {
	b := NewBatch(Caller{
		ImageOf:     func(wire.Question, []string, []string) *container.Image { return nil },
		KeepArchive: func(*waiter.Order) error { return nil },
		TakeCopy: func(context.Context, []byte, []string) (*projectcopy.Snapshot, error) {
			return new(projectcopy.Snapshot), nil
		},
	})
	return &Retry{Batch: b, old: []*waiter.Order{o}, Records: []*wire.Job{&record}}
}

// A retry follows the latest attempt that has run. Unlike a part, it may also start without that attempt's files.
func TestRetryFollowsTheAttemptWithFiles(t *testing.T) {
	for name, c := range map[string]struct {
		record    wire.Job
		started   bool
		continues string
		want      string
	}{
		"failed":                 {record: wire.Job{StartedAt: new(time.Now())}, want: "second"},
		"start undone":           {started: true, want: "second"},
		"canceled between parts": {continues: "second", want: "second"},
		"never started":          {want: "first"},
	} {
		o := &waiter.Order{Started: c.started}
		o.Job = order.Job{ID: "second", Log: []byte(filepath.Join(t.TempDir(), "log")), Copy: &projectcopy.Copy{Continues: c.continues}}
		o.Follows, o.LastMachine = &order.Attempt{Job: "first", Machine: "box"}, "box"
		if err := newRetryOf(o, c.record).prepareCopies(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := cmp.Or(o.Follows, new(order.Attempt)); got.Job != c.want || got.Machine != "box" {
			t.Errorf("%s: the retry follows %+v, want %s on box", name, got, c.want)
		}
		if got := o.Job.Copy.Continues; got != "" {
			t.Errorf("%s: the retry requires the files of %q, want no requirement", name, got)
		}
	}
}

func TestRetryWithItsFirstCopyGetsThePredecessorsResults(t *testing.T) {
	o := new(waiter.Order)
	r := newRetryOf(o, wire.Job{})
	r.NewCopy = true
	o.AfterFile = r.AddFile([]byte("0000000a\n"))
	if err := r.prepareCopies(t.Context()); err != nil || o.ResultsFile != o.AfterFile {
		t.Errorf("got the file of results %q and the error %v, want %q", o.ResultsFile, err, o.AfterFile)
	}
}

// The first attempt's secrets distinguish the jobs of a loop, however often each is retried.
func TestEachRetryRemembersTheFirstSecretsAndTheUmask(t *testing.T) {
	o := new(waiter.Order)
	o.Job = order.Job{ID: "0000000a", Dir: []byte(t.TempDir()), Args: [][]byte{[]byte("train")}, Umask: 0o077}
	o.Environment = &waiter.Environment{Secrets: map[string]string{"KEY": "first"}}
	for _, id := range []string{"0000000b", "0000000c"} {
		r := newRetryOf(o, wire.Job{})
		if err := r.Fill([]string{id}); err != nil {
			t.Fatal(err)
		}
		o = r.Orders[0]
		o.Environment = &waiter.Environment{Secrets: map[string]string{"KEY": id}} // the waiter stores the present secrets
		if got := o.FirstSecrets()["KEY"]; got != "first" || o.Job.Umask != 0o077 {
			t.Errorf("retry %s: got the checksum %q and the umask %o, want those of job 0000000a", id, got, o.Job.Umask)
		}
	}
}

func TestRetryKeepsEachArchiveAndFollowsEachMachine(t *testing.T) {
	r, dir := newRetryOf(nil, wire.Job{}), t.TempDir()
	r.old, r.Records = nil, nil
	var kept, followed []string
	r.caller.KeepArchive = func(o *waiter.Order) error {
		kept = append(kept, o.Job.Copy.Digest)
		return nil
	}
	for i, c := range []struct{ digest, machine string }{{"aa", "a"}, {"aa", "b"}, {"aa", "a"}, {"bb", "a"}} {
		o := new(waiter.Order)
		o.Job = order.Job{ID: idOf(i), Log: []byte(dir + "/log"), Copy: &projectcopy.Copy{Digest: c.digest}}
		r.old, r.Records = append(r.old, o), append(r.Records, &wire.Job{Machine: c.machine, StartedAt: new(time.Now())})
	}
	if err := r.prepareCopies(t.Context()); err != nil || !slices.Equal(kept, []string{"aa", "bb"}) {
		t.Fatalf("got the archives %q and the error %v, want aa and bb", kept, err)
	}
	for _, o := range r.old {
		followed = append(followed, o.Follows.Job)
	}
	if want := idsOf(2, 1, 2, 3); !slices.Equal(followed, want) {
		t.Errorf("got the followed attempts %q, want %q", followed, want)
	}
}
