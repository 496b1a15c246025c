package submit

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the unsuccessful jobs that a submission repeats.

// maxConflicts limits the attempts to replace jobs for which other commands compete.
const maxConflicts = 10

// workKey is the same for orders with the same directory, arguments, script and values of --each. Flags such as --for
// are left out, because changing them is how many failures are fixed.
func workKey(o *waiter.Order) string {
	values := o.ValueMap() // fmt sorts it, so the order of the flags does not matter
	return fmt.Sprintf("%q %q %q %q", o.Job.Dir, o.Job.Args, o.ScriptFile, values)
}

// MarkRepeats sets RetryOf in each new order that repeats an earlier job, one for one.
func (e *Earlier) MarkRepeats() {
	e.similar = ""
	candidates := e.candidates()
	if len(candidates) == 0 {
		return
	}
	unmatched := map[string][]*waiter.Order{}
	for _, o := range e.Orders {
		key := workKey(o)
		unmatched[key] = append(unmatched[key], o)
	}
	orders, present := e.caller.Orders(), waiter.ValuesOf(e.caller.Env)
	var reader waiter.VariableReader
	for i, matched := 0, 0; i < len(candidates) && matched < len(e.Orders); i++ {
		old := orders.Find(candidates[i])
		if old == nil {
			continue
		}
		key := workKey(old)
		if len(unmatched[key]) > 0 && e.hasSameVariables(&reader, old, present) {
			unmatched[key][0].RetryOf = old.Job.ID
			unmatched[key] = unmatched[key][1:]
			matched++
		}
	}
	if len(e.repeatedIDs()) > 0 { // the similar jobs are then other iterations of the same loop
		e.similar = ""
	}
}

// candidates returns the jobs that may be repeated, in the order in which to try them. Those that their owner has
// canceled come last, because they stop counting anyway.
func (e *Earlier) candidates() []*wire.Job {
	if e.conflicts >= maxConflicts {
		return nil
	}
	var failed, canceled []*wire.Job
	for i := range e.jobs {
		switch j := &e.jobs[i]; {
		case j.State == wire.JobRunning, j.State == wire.JobDone, e.isOld(j):
		case j.CanceledByOwner:
			canceled = append(canceled, j)
		default:
			failed = append(failed, j)
		}
	}
	if e.conflicts > 0 { // otherwise the competing commands would all choose the same job
		rand.Shuffle(len(failed), func(a, b int) { failed[a], failed[b] = failed[b], failed[a] })
	}
	return slices.Concat(failed, canceled)
}

// hasSameVariables reports whether a job had the present variables. If the job's variables are unknown,
// it reports false: the job may be from another iteration of a loop, whose failure must not be hidden.
func (e *Earlier) hasSameVariables(reader *waiter.VariableReader, old *waiter.Order, present map[string]string) bool {
	variables := reader.Read(old)
	if variables == nil {
		return false
	}
	differing := nameSet{}
	differing.add(differingVariables(variables, present)...)
	if len(differing) > 0 && e.similar == "" {
		e.similar = fmt.Sprintf("Job %s has the same command, but differs in %s. ", old.Job.ID, differing)
	}
	return len(differing) == 0
}

// repeatedIDs returns the set of the jobs that the new orders replace.
func (e *Earlier) repeatedIDs() map[string]bool {
	ids := map[string]bool{}
	for _, o := range e.Orders {
		if o.RetryOf != "" {
			ids[o.RetryOf] = true
		}
	}
	return ids
}

// ResolveConflict reports whether a submission should be made again, because its failure was caused only by the jobs that it
// was to replace.
func (e *Earlier) ResolveConflict(ctx context.Context, err error) bool {
	repeated := e.repeatedIDs()
	switch code := client.CodeOf(err); {
	case len(repeated) == 0:
		return false
	case code == wire.CodeForbidden: // the old jobs may be of a project that the user has left
		e.conflicts = maxConflicts
		return true
	case code != wire.CodeInvalid, e.list(ctx) != nil:
		return false
	}
	for i := range e.jobs {
		delete(repeated, e.jobs[i].ID)
	}
	e.conflicts++
	return len(repeated) > 0
}
