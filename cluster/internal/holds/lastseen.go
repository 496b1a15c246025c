package holds

import (
	"slices"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// recordReturns writes which of the jobs that have just renewed, or asked about their timed claims, have
// thereby returned from an outage. It writes nothing for any other renewal.
func (k *Keeper) recordReturns(v *fsm.View, leases []Lease) {
	var returned []tree.LastSeen
	for _, l := range leases {
		if v.Tree.BeforeOutage(l.Consumer) != 0 && !l.hasOtherHolder(v.Tree) {
			returned = append(returned, tree.LastSeen{Consumer: l.Consumer, At: v.LogTime()})
		}
	}
	for chunk := range slices.Chunk(returned, maxClaimsPerEntry) {
		if k.Write(tree.SetLastSeen{Claims: chunk}) != nil {
			return // the renewals are valid all the same, and the next ones try again
		}
	}
}
