package waiter

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/precondition"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file releases the jobs that wait for --after or --max-running.

const (
	// The pause between two rounds grows from minGatePause to maxGatePause while nothing happens. The cluster considers a
	// waiter absent after five seconds.
	minGatePause = 50 * time.Millisecond
	maxGatePause = 2 * time.Second
	// gateRest is the least ratio of the pause to the time of a round, so that a large sweep does not keep a node busy.
	gateRest = 10
)

// watchGates asks package precondition about the deferred jobs until the context ends.
func (s *server) watchGates(ctx context.Context) {
	var predecessors map[string]*precondition.Predecessors
	for changed := time.Now(); ; {
		began := time.Now()
		var accounts map[string][]precondition.Job
		accounts, predecessors = s.gatedJobs(predecessors)
		for _, jobs := range accounts {
			s.ask(ctx, jobs[0].ID, func(c *client.Client, o *Order) error {
				decisions, err := precondition.Decide(ctx, c, o.owner(), jobs)
				if client.CodeOf(err) == wire.CodeUnauthenticated && o.FixedToken { // the token cannot be replaced
					for _, j := range jobs {
						decisions = append(decisions, precondition.Decision{ID: j.ID, Prevented: err})
					}
				}
				if len(decisions) > 0 {
					changed = time.Now()
					s.release(ctx, decisions)
				}
				return err
			})
		}
		if !sleep.For(ctx, min(gateRest*time.Since(began), maxGatePause)) {
			return
		}
		var next <-chan time.Time
		if len(accounts) > 0 || len(predecessors) > 0 { // a job whose file could not be read is in no account
			next = time.After(min(max(time.Since(changed)/8, minGatePause), maxGatePause))
		}
		select {
		case <-s.newlyDeferred:
			changed = time.Now()
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// gatedJobs returns the jobs of each account that has a deferred job, with the deferred jobs first. It also returns their
// predecessors by file name, which the next call takes as previous.
func (s *server) gatedJobs(previous map[string]*precondition.Predecessors) (map[string][]precondition.Job, map[string]*precondition.Predecessors) {
	s.mu.Lock()
	var deferred, others []entry
	for _, e := range s.jobs {
		if e.deferred {
			deferred = append(deferred, *e)
		} else if e.prevented == nil && !e.partRuns {
			others = append(others, *e)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(deferred, func(a, b entry) int { return bySubmission(&a, &b) })

	accounts, current := map[string][]precondition.Job{}, map[string]*precondition.Predecessors{}
	for i := range deferred {
		e := &deferred[i]
		if _, known := current[e.afterFile]; e.afterFile != "" && !known {
			current[e.afterFile] = s.predecessors(e.afterFile, previous)
		}
		if after := current[e.afterFile]; after != nil || e.afterFile == "" {
			accounts[e.account] = append(accounts[e.account], precondition.Job{ID: e.id, Name: e.name, Deferred: true, MaxRunning: e.maxRunning, After: after})
		}
	}
	for i := range others {
		if e := &others[i]; accounts[e.account] != nil {
			accounts[e.account] = append(accounts[e.account], precondition.Job{ID: e.id, Name: e.name})
		}
	}
	return accounts, current
}

// predecessors returns the predecessors that a file names, or nil while the file can't be read.
func (s *server) predecessors(file string, previous map[string]*precondition.Predecessors) *precondition.Predecessors {
	if p := previous[file]; p != nil {
		return p
	}
	ids, err := os.ReadFile(s.dir.path(filesDir, file))
	if err != nil {
		return nil
	}
	return precondition.NewPredecessors(strings.Fields(string(ids)))
}

func (s *server) release(ctx context.Context, decisions []precondition.Decision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range decisions {
		if e := s.jobs[d.ID]; e != nil && e.deferred {
			e.deferred, e.prevented = false, d.Prevented
		}
	}
	s.unpark(ctx)
}
