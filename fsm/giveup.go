package fsm

import "github.com/treenode/treenode/fsm/tree"

// An empty single-node cluster can retire ("give up") so that its node can join another cluster. The
// decision goes through its own log: it takes effect only if the state is still empty, and all later
// writes are rejected, so no acknowledged change is lost.

// EncodeGiveUp returns an entry that retires the cluster in favor of another one. It requires
// LevelRules, and has no effect unless the state is empty. Check View.GivenUpFor afterwards.
func EncodeGiveUp(at tree.Time, clusterID string) []byte {
	c := &codec{}
	c.entry(&Entry{Kind: KindGiveUp, At: at, GiveUpFor: clusterID})
	return c.buf
}

// GivenUpFor returns the ID of the cluster in whose favor this one has retired, or "". A retired
// cluster rejects every write with tree.CodeGivenUp.
func (v *View) GivenUpFor() string { return v.givenUpFor }

func (v *View) giveUp(clusterID string) {
	if v.givenUpFor == "" && v.Tree.Rules() >= tree.RulesTombstones && v.Tree.Empty() {
		v.givenUpFor = clusterID
	}
}
