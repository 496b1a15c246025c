package precondition

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/jobrule"
	"github.com/treenode/treenode/transport/wire"
)

// Job is a submitted job that has not started.
type Job struct {
	ID, Name string
	// Deferred is set until Decide has returned the job.
	Deferred bool
	// MaxRunning limits the jobs of its name that are in the queue or running, unless it is 0.
	MaxRunning int
	// After is nil for a job without predecessors.
	After *Predecessors
}

// Predecessors are the jobs that must succeed first. Many jobs may share them. Decide changes them.
type Predecessors struct {
	// pending has the IDs of the predecessors that have not succeeded. Each value is the time since which that job has been
	// lost or unknown, or zero.
	pending map[string]time.Time
	failure error
}

// NewPredecessors returns the predecessors with the given IDs.
func NewPredecessors(ids []string) *Predecessors {
	p := &Predecessors{pending: make(map[string]time.Time, len(ids))}
	for _, id := range ids {
		p.pending[id] = time.Time{}
	}
	return p
}

// Decision says that a job is no longer deferred.
type Decision struct {
	ID string
	// Prevented is nil if the job may enter the queue. Otherwise it says why the job never may.
	Prevented error
}

// Decide returns the deferred jobs whose wait is over, with at most two requests. jobs must have all of one owner's jobs
// that have not started, with the deferred jobs sorted oldest first. They must be listed before the call, so that a job that
// starts meanwhile is either among them or running. Calls for one owner must not overlap.
func Decide(ctx context.Context, c *client.Client, owner wire.JobSelection, jobs []Job) (decisions []Decision, _ error) {
	if err := updatePredecessors(ctx, c, owner, jobs); err != nil {
		return nil, err
	}
	active, err := countActive(ctx, c, owner, jobs)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		facts := jobrule.Facts{HasPredecessor: !j.After.succeeded(), MaxRunning: j.MaxRunning, Active: active[j.Name]}
		switch {
		case !j.Deferred:
		case j.After != nil && j.After.failure != nil:
			decisions = append(decisions, Decision{ID: j.ID, Prevented: j.After.failure})
		case facts.Deferral() == jobrule.NotDeferred:
			active[j.Name]++
			decisions = append(decisions, Decision{ID: j.ID})
		}
	}
	return decisions, nil
}

func (p *Predecessors) succeeded() bool { return p == nil || len(p.pending) == 0 }

func updatePredecessors(ctx context.Context, c *client.Client, owner wire.JobSelection, jobs []Job) error {
	all, ids := map[*Predecessors]bool{}, map[string]time.Time{}
	for _, j := range jobs {
		if j.Deferred && !j.After.succeeded() && !all[j.After] {
			all[j.After] = true
			maps.Copy(ids, j.After.pending)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	owner.Jobs = slices.Sorted(maps.Keys(ids))
	owner.States = []string{wire.JobDone, wire.JobFailed, wire.JobTimeout, wire.JobCanceled, wire.JobLost}
	start := time.Now()
	list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: owner})
	for p := range all {
		p.discountOutage(time.Since(start), err != nil)
	}
	if err != nil {
		return err
	}
	states := map[string]string{}
	for _, id := range list.Unknown {
		states[id] = jobrule.Unknown
	}
	for i := range list.Jobs {
		states[list.Jobs[i].ID] = list.Jobs[i].State
	}
	for p := range all {
		p.update(states)
	}
	return nil
}

// discountOutage stops the time of a request from counting against the predecessors, because they can't report their
// outcomes during an outage. After a failed request, their time starts again.
func (p *Predecessors) discountOutage(took time.Duration, failed bool) {
	for id, since := range p.pending {
		if failed {
			p.pending[id] = time.Time{}
		} else if !since.IsZero() {
			p.pending[id] = since.Add(took)
		}
	}
}

// update applies the predecessors' current states. states has only the jobs that are neither waiting nor running.
func (p *Predecessors) update(states map[string]string) {
	for id, since := range p.pending {
		switch state := states[id]; {
		case state == wire.JobDone:
			delete(p.pending, id)
		case state == "":
			p.pending[id] = time.Time{}
		case jobrule.DoubtFor(state) > 0 && since.IsZero():
			p.pending[id] = time.Now()
		case time.Since(since) >= jobrule.DoubtFor(state):
			p.failure = predecessorError(id, state)
		}
	}
}

// predecessorError says why a job never starts, and how to run it after all.
func predecessorError(id, state string) error {
	remedy := fmt.Sprintf(". Retry both, or run %q and retry only this job", "treenode dismiss "+id)
	if state == jobrule.Unknown {
		remedy = ""
	}
	return fmt.Errorf("it came after job %s, which has not succeeded (%s)%s", id, state, remedy)
}

// countActive returns how many jobs are in the queue or running, or about to be, for each name that has a limit.
func countActive(ctx context.Context, c *client.Client, owner wire.JobSelection, jobs []Job) (map[string]int, error) {
	active, listed := map[string]int{}, make(map[string]bool, len(jobs))
	owner.Jobs = nil
	for _, j := range jobs {
		listed[j.ID] = true
		if !j.Deferred {
			active[j.Name]++
		} else if j.MaxRunning > 0 && j.After.succeeded() {
			owner.Jobs = append(owner.Jobs, j.Name)
		}
	}
	if len(owner.Jobs) == 0 {
		return active, nil
	}
	slices.Sort(owner.Jobs)
	owner.Jobs = slices.Compact(owner.Jobs)
	owner.States = []string{wire.JobWaiting, wire.JobRunning}
	list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: owner, Active: true})
	for i := range list.Jobs {
		if j := &list.Jobs[i]; !listed[j.ID] {
			active[j.Name]++
		}
	}
	return active, err
}
