package submit

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

func TestRetryAdvisesMoreTimeOnlyIfTheJobHasUsedItsTime(t *testing.T) {
	const idle = "its GPUs were idle"
	started := time.Now()
	record := &wire.Job{State: wire.JobTimeout, Reason: idle, StartedAt: &started, EndedAt: new(started.Add(time.Hour))}
	for limit, want := range map[time.Duration]string{0: idle, 8 * time.Hour: idle, time.Hour: "a longer --for"} {
		o := &waiter.Order{}
		o.Job.For = limit
		r := Retry{old: []*waiter.Order{o}, Records: []*wire.Job{record}}
		if got := r.timeoutNotes(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("after an hour with --for %v: got the notes %q, want one with %q", limit, got, want)
		}
	}
}
