package fsm

import "github.com/treenode/treenode/fsm/tree"

// View is one published version of the machine: immutable, readable by any
// number of goroutines for as long as they like.
type View struct {
	// Index is the last log index applied.
	Index uint64
	// Tree is the state after it.
	Tree *tree.State

	requests        requestTable // version 7 IDs (caller's clock)
	clusterRequests requestTable // version 8 IDs (cluster time); empty under tree.RulesFirst
	logTime         tree.Time
	joinTokens      []JoinToken // sorted by id; never changed
	ticketKey       TicketKey
	queue           queueMark
	givenUpFor      string
	graces          []grace  // never changed
	resumes         []resume // oldest first; never changed
	timeSet         TimeSet
	userMask        fingerprint // see ForUser
}

// Remembered returns the number and total size of the results stored for retries.
func (v *View) Remembered() (results, bytes int) {
	return v.requests.byID.Len() + v.clusterRequests.byID.Len(), v.requests.bytes + v.clusterRequests.bytes
}

// RememberedMax returns the maximum values of Remembered.
func RememberedMax() (results, bytes int) { return 2 * maxStoredResults, 2 * maxStoredResultBytes }
