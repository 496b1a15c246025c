package replica

import (
	"testing"

	"github.com/treenode/treenode/internal/slowtest"
)

// A server that leads again must not continue the messages of its earlier term.
func TestReplicatesOnlyInCurrentTerm(t *testing.T) {
	slowtest.Skip(t)
	r, _ := startSingleNode(t)
	servers, err := r.Configured()
	if err != nil {
		t.Fatal(err)
	}
	current := r.CurrentTerm()
	for term, want := range map[uint64]bool{current - 1: false, current: true} {
		if got := r.replicatesTo(term, servers[0].ID, servers[0].Address); got != want {
			t.Errorf("replicatesTo(%d) in term %d = %v, want %v", term, current, got, want)
		}
	}
}

// No follower's response waits for the disk of the only voter, so its writes must not be deferred.
func TestOnlyVoterDefersNoWrite(t *testing.T) {
	slowtest.Skip(t)
	r, _ := startSingleNode(t)
	if r.leadsOtherVoters() {
		t.Error("leadsOtherVoters() = true, want false")
	}
}
