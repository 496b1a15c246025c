package lifecycle

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/transport/wire"
)

func TestJobFailsForAMissingWait(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*runner)
		want   int
	}{
		"submitted":          {func(*runner) {}, codeTerminated},
		"at the longest run": {func(r *runner) { r.result.LeftAfter = maxLaunchTime }, codeTerminated},
		"a longer run":       {func(r *runner) { r.result.LeftAfter = maxLaunchTime + 1 }, 0},
		"staggered starts": {func(r *runner) {
			r.Args[2], r.result.LeftAfter = "python a.py & sleep 30; python b.py &", 35*time.Second
		}, codeTerminated},
		"nothing was left": {func(r *runner) { r.result.LeftAfter = 0 }, 0},
		"the script waits": {func(r *runner) { r.Args[2] += " wait" }, 0},
		"its own failure":  {func(r *runner) { r.result.Code = 3 }, 3},
		"a shutdown":       {func(r *runner) { r.result.Terminated = true }, 0},
		"attached":         {func(r *runner) { r.callerGone = make(chan struct{}) }, codeTerminated},
		"run":              {func(r *runner) { r.role = runningHere }, codeTerminated},
		"run with a timer": {func(r *runner) { r.role, r.Args[2] = runningHere, "setsid sleep 80 &" }, 0},
		"on a claim":       {func(r *runner) { r.role = runningOnClaim }, 0},
	} {
		r := &runner{role: accepting, Args: []string{"sh", "-c", "python train.py &"}}
		r.command = &command{done: make(chan struct{}), result: process.Result{LeftAfter: time.Second}}
		close(r.command.done)
		r.result = r.command.result
		c.change(r)
		r.command.result = r.result
		if _, err := r.finish(); err != nil || r.result.Code != c.want || r.lacksWait != (c.want == codeTerminated) {
			t.Errorf("%s: got the exit code %d, a missing wait: %t, and the error %v; want %d", name, r.result.Code, r.lacksWait, err, c.want)
		}
	}
}

func TestOutcomeOfEachEnd(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		held, err := b.admin.Hold(t.Context(), oneGPU(), client.HoldOptions{Lease: time.Minute})
		b.must(wire.Result{}, err)
		defer held.Abandon()
		gone := make(chan struct{})
		close(gone)
		for name, c := range map[string]struct {
			result     process.Result
			err        error
			callerGone chan struct{}
			detached   bool
			state      string
			code       int64
		}{
			"idle":                 {result: process.Result{Cause: process.Idle, Code: process.CodeExpired}, state: wire.JobTimeout},
			"out of memory":        {result: process.Result{Cause: process.OutOfMemory, Code: 137}, state: wire.JobFailed, code: 137},
			"hang-up":              {callerGone: gone, state: wire.JobCanceled},
			"caller has the code":  {callerGone: gone, detached: true, state: wire.JobDone},
			"lost, caller is gone": {result: process.Result{Cause: process.Lost, Code: process.CodeLost}, callerGone: gone, state: wire.JobFailed, code: process.CodeLost},
			"signal":               {err: &process.SignalError{Signal: syscall.SIGINT}, state: wire.JobCanceled},
			"canceled in queue":    {err: &client.Error{WireError: &wire.Error{Code: wire.CodeCanceled}}, state: wire.JobCanceled},
			"not found":            {err: &process.StartError{Code: process.CodeNotFound, Name: "hidden", Err: syscall.ENOENT}, state: wire.JobFailed, code: process.CodeNotFound},
			"not executable":       {err: &process.StartError{Code: 126, Name: "hidden", Err: syscall.EACCES}, state: wire.JobFailed, code: 126},
		} {
			r := &runner{held: held, result: c.result, err: c.err, callerGone: c.callerGone, command: &command{callerHasResult: c.detached}}
			r.queue.accepted = true
			r.record.began, r.record.started = time.Now().Add(-3*time.Second), time.Now().Add(-time.Second)
			got := r.outcome(t.Context())
			if got.State != c.state || got.ExitCode != c.code || strings.Contains(got.Reason, "hidden") {
				t.Errorf("%s: got %s with %d (%s), want %s with %d, and no command line", name, got.State, got.ExitCode, got.Reason, c.state, c.code)
			}
			if got.WaitedMillis != 2000 || got.RanMillis != 1000 {
				t.Errorf("%s: got a wait of %d ms and a run of %d ms, want 2000 and 1000", name, got.WaitedMillis, got.RanMillis)
			}
		}
	})
}

func TestOutcomeReachesAClusterThatWasRestoredDuringAnOutage(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		s := b.submit("")
		j := s.accept()
		b.store.Always(clienttest.NotApplied)
		j.exitWith(3)
		time.Sleep(2 * releaseTimeout)
		b.restore()
		j.wantEnd(3)
		b.wantRecord(s.id, wire.JobFailed, 3)
	})
}
