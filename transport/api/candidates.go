package api

import (
	"net/http"
	"runtime"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/monitoring"
	"github.com/treenode/treenode/transport/wire"
)

const (
	defaultCandidates = 100
	// candidatesPerCheck is how many candidates a search finds between checks of its context.
	candidatesPerCheck = 256
	// maxSearchWait is how long a search waits for a free slot.
	maxSearchWait = 2 * time.Second
)

// placementParams are the query parameters of a search in Placement's syntax. Group parameters may have
// a suffix.
var placementParams = []string{
	"resources", "required", "member_of", "in_tree", "group_policy", "same_subtree", "root_required", "limit",
}

func candidateRoutes() []route {
	byQuery := readRoute("/v1/candidates", wire.Candidates{}, (*call).findByQuery, placementParams...)
	byQuery.rawQuery = true
	return []route{
		byQuery,
		{method: http.MethodPost, path: "/v1/candidates", reads: true, body: wire.Question{}, response: wire.Candidates{}, serve: (*call).find},
	}
}

func (c *call) find() (response, error) {
	q, err := c.decodeQuestion()
	if err != nil {
		return response{}, err
	}
	return c.candidates(q)
}

func (c *call) findByQuery() (response, error) {
	q, err := parsePlacementQuery(wire.Question{Query: c.placementQuery})
	if err != nil {
		return response{}, err
	}
	return c.candidates(q)
}

// newSearchSlots returns the semaphore that limits concurrent searches. More would only compete for CPU
// with each other and with other requests.
func newSearchSlots(limit int) chan struct{} {
	if limit <= 0 {
		limit = 2 * runtime.GOMAXPROCS(0)
	}
	return make(chan struct{}, limit)
}

// acquireSearchSlot waits until a search may run.
func (c *call) acquireSearchSlot() (release func(), err error) {
	wait := time.NewTimer(maxSearchWait)
	defer wait.Stop()
	select {
	case c.s.searchSlots <- struct{}{}:
		return func() { <-c.s.searchSlots }, nil
	case <-c.r.Context().Done():
		return nil, c.r.Context().Err()
	case <-wait.C:
		return nil, reject(wire.CodeBusy, "", "this node is already running %d searches; try again", cap(c.s.searchSlots))
	}
}

// candidates runs a search and returns the candidates.
func (c *call) candidates(q wire.Question) (response, error) {
	switch {
	case q.Limit < 0 || q.Limit > wire.CandidatesMax:
		return response{}, reject(wire.CodeInvalid, "limit", "limit is %d; it must be from 1 to %d", q.Limit, wire.CandidatesMax)
	case q.Limit == 0:
		q.Limit = defaultCandidates
	}
	scope, err := c.beginQuery(q.After)
	if err != nil {
		return response{}, err
	}
	defer scope.release()
	r, err := requestOf(scope.tree, q)
	if err != nil {
		return response{}, err
	}
	found := wire.Candidates{State: scope.state, Candidates: []wire.Candidate{}}
	found.Exceeds = c.exceededLimit(scope.tree, q, r)
	if found.Exceeds != nil {
		found.Complete = true
		return response{body: found}, nil
	}
	r.Limit = int(q.Limit) + 1 // one extra reveals whether the list is complete
	found.Complete, err = c.search(scope.tree, r, int(q.Limit), &found.Candidates)
	if err != nil {
		return response{}, err
	}
	return response{body: found}, nil
}

// search appends up to limit candidates to into and reports whether it found all that exist.
func (c *call) search(s *tree.State, r *candidates.Request, limit int, into *[]wire.Candidate) (complete bool, err error) {
	start, outcome := c.s.now(), monitoring.SearchComplete
	defer func() { c.s.metrics.Search(outcome, len(*into), c.s.now().Sub(start)) }()
	search, err := candidates.New(s, r, nil)
	if err != nil {
		outcome = monitoring.SearchRefused
		return false, invalidSearchError(s, r, err)
	}
	var candidate candidates.Candidate
	for search.Into(&candidate) {
		if len(*into) == limit {
			outcome = monitoring.SearchLimit
			return false, nil
		}
		*into = append(*into, showCandidate(s, &candidate))
		if len(*into)%candidatesPerCheck == 0 && c.r.Context().Err() != nil {
			outcome = monitoring.SearchTime
			return false, c.r.Context().Err()
		}
	}
	if !search.GaveUp() {
		return true, nil
	}
	outcome = monitoring.SearchSteps
	if len(*into) == 0 {
		return false, reject(wire.CodeDeadline, "", "the search stopped at its limit of %d steps without finding a candidate; simplify the request, or search fewer providers", search.Stats().Steps)
	}
	return false, nil
}

func showCandidate(s *tree.State, found *candidates.Candidate) wire.Candidate {
	candidate := wire.Candidate{Groups: map[string][]string{}}
	for _, a := range found.Allocations {
		uuid := a.Provider.UUID().String()
		n := len(candidate.Allocations)
		if n == 0 || candidate.Allocations[n-1].Provider != uuid {
			candidate.Allocations = append(candidate.Allocations, wire.CandidateAllocation{
				Provider: uuid, Name: a.Provider.Name(), Resources: map[string]int64{}, Free: map[string]int64{},
			})
			n++
		}
		alloc := &candidate.Allocations[n-1]
		alloc.Resources[a.Class] = a.Amount
		if a.Class == gpu.Class {
			alloc.GPU = candidates.GPUName(a.Provider)
		}
		if number, ok := s.ClassNumber(a.Class); ok {
			usage, _ := a.Provider.RoomOf(number)
			alloc.Free[a.Class] = usage.Free
		}
	}
	for _, m := range found.Mappings {
		names := make([]string, len(m.Providers))
		for i, p := range m.Providers {
			names[i] = p.Name()
		}
		candidate.Groups[m.Suffix] = names
	}
	if r := found.Remarks; r != nil {
		candidate.Apart = showApart(r.Apart)
		for _, u := range r.Untaken {
			candidate.Untaken = append(candidate.Untaken, wire.Untaken{Traits: u.Traits, Provider: u.Provider.Name(), Class: u.Class})
		}
	}
	return candidate
}

func showApart(apart candidates.Apart) *wire.Apart {
	if apart.Branches == nil {
		return nil
	}
	out := &wire.Apart{In: apart.In.Name()}
	for _, b := range apart.Branches {
		out.Branches = append(out.Branches, b.Name())
	}
	return out
}
