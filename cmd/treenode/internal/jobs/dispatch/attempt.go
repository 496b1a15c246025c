package dispatch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file keeps a retry on the machines that have the files of its earlier attempt, for as long as one can have them.

// attemptInterval is how often a waiting retry makes sure that its machine is in the cluster, and still has the mark.
const attemptInterval = originInterval

// followedAttempt is an earlier attempt whose mark a machine must have.
type followedAttempt struct {
	order.Attempt

	say func(string)
}

// FollowAttempt restricts the job to the machines that have the mark of an earlier attempt. If the job cannot expect any such
// machine, the restriction ends, and say gets the reason. Call it before RequireResults.
func (f *Fleet) FollowAttempt(attempt order.Attempt, say func(string)) {
	f.attempt.Store(&followedAttempt{Attempt: attempt, say: say})
}

// watchAttempt notices the removal of a machine, or of its mark, while the job waits for it.
func (f *Fleet) watchAttempt(ctx context.Context, name string) {
	m := f.named(name)
	if m == nil || m.Unfit {
		return
	}
	h := f.Hosts.host(m.Name)
	for sleep.For(ctx, attemptInterval) && f.attempt.Load() != nil {
		if _, err := f.Client.Provider(ctx, m.UUID); client.CodeOf(err) == wire.CodeProviderNotFound {
			f.Prune(ctx)
			continue
		}
		found := f.finding(m) // Avoided checks a machine with a problem
		if f.AwaitedMachine() != "" && found.Problem == nil && age(found.At) >= attemptInterval/2 && h.beginRecheck(found) {
			f.check(ctx, m)
			<-h.checking
		}
	}
}

func (f *Fleet) named(name string) *machine {
	for _, m := range f.all() {
		if m.Name == name {
			return m
		}
	}
	return nil
}

func (f *Fleet) lacksMarks(m *machine) bool {
	p := f.finding(m).Problem
	return p != nil && p.lacksMarks
}

// requiredMarks returns the marks of the predecessors and of the earlier attempt.
func (f *Fleet) requiredMarks() []projectcopy.Mark {
	if attempt := f.attempt.Load(); attempt != nil {
		return append(slices.Clip(f.results.Marks), projectcopy.Mark{Project: f.Job.Copy.Project, Job: attempt.Job})
	}
	return f.results.Marks
}

// AwaitedMachine returns the machine of the earlier attempt if other machines are left out for lack of its files, or "".
func (f *Fleet) AwaitedMachine() string {
	if attempt := f.attempt.Load(); attempt != nil && slices.ContainsFunc(f.all(), f.lacksMarks) {
		return attempt.Machine
	}
	return ""
}

// leaveLostAttempt ends the restriction of FollowAttempt if there is no machine to wait for.
func (f *Fleet) leaveLostAttempt() {
	attempt := f.attempt.Load()
	if attempt == nil || f.hasMachine() {
		return
	}
	m := f.named(attempt.Machine)
	isAllowed := m != nil && !m.Unfit
	if (!isAllowed || f.lacksMarks(m)) && f.attempt.CompareAndSwap(attempt, nil) {
		attempt.say(MovedText(attempt.Machine, isAllowed))
		if len(f.results.Marks) > 0 { // the job fails if no machine has its predecessors' results
			go f.checkAll(f.ctx, time.Now(), false)
		}
	}
}

// MovedText says why a retry does not wait for the machine of its earlier attempt. isAllowed is set if the job may run there.
func MovedText(machine string, isAllowed bool) string {
	reason := "its flags rule that machine out, or the machine has been removed"
	if isAllowed {
		reason = "the earlier copy has been removed there"
	}
	return fmt.Sprintf("the retry may move to another machine, and starts without what the job has written on %s, because %s", machine, reason)
}
