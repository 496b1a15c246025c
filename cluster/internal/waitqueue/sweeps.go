package waitqueue

import (
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// A sweep identifies the claims of one person and name. A person's claims without a name also form one sweep.
type sweep struct{ person, name string }

// sweep returns the sweep of the claim. The name of a submitted job is only in its record.
func (w *waitingClaim) sweep(s *tree.State) sweep {
	claim := w.entry.Claim()
	choice := claim.Choice()
	key := sweep{person: claim.User()}
	if key.person == "" || key.person == "unknown" {
		key.person = choice.Details.Login
	}
	if len(choice.Names) > 0 {
		key.name = jobid.JobName(choice.Names[0], w.publicID())
	}
	if id, isJob := tree.ParseJobID(w.publicID()); isJob && key.name == "" {
		if j, ok := s.Job(id); ok && j.State == tree.JobWaiting && j.User == claim.User() {
			key.name = j.Name
		}
	}
	return key
}

// sweepCounter counts the claims of the first few sweeps of a listing. It also counts the first sweep of each of the
// first few people, so that a person who gives every job its own name does not hide other people's jobs.
type sweepCounter struct {
	limit int
	// first has the index of each sweep's first Item.
	first  map[sweep]int
	people map[string]bool
}

func newSweepCounter(limit int) *sweepCounter {
	return &sweepCounter{limit: limit, first: map[sweep]int{}, people: map[string]bool{}}
}

// add counts a claim in the first item of its sweep. If it returns true, the caller must append the claim as that item.
func (c *sweepCounter) add(key sweep, items []Item) (isFirst bool) {
	i, known := c.first[key]
	switch {
	case known && key.name != "":
		items[i].SweepJobs = max(items[i].SweepJobs, 1) + 1
	case !known && len(c.first) < c.limit, !c.people[key.person] && len(c.people) < c.limit:
		c.people[key.person] = true
		c.first[key] = len(items)
		return true
	}
	return false
}
