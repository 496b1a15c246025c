package holds

import (
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// This file keeps an outage out of the GPU time of the jobs that did not return from it.

// electionSlack is how long elections may take, beyond one lease, without hiding an outage from the next leader.
const electionSlack = 5 * time.Second

// lastSeen returns until when the holds count that are about to end, where that is earlier than the cluster time at.
func (t *term) lastSeen(s *tree.State, ending []tree.EndedHold, at tree.Time) (op tree.SetLastSeen) {
	for _, h := range ending {
		if _, running := t.asked[h.Consumer]; running {
			continue
		}
		silentSince, margin := t.leases[h.Consumer].logTime, time.Duration(0)
		if silentSince == 0 {
			// An earlier leader may have had renewals. If it had a whole lease, it did, or the claim would be gone.
			hold, _ := s.HoldOf(h.Consumer)
			silentSince = at - tree.Time(t.clock.now().Microseconds())
			margin = time.Duration(hold.Lease)*time.Second + electionSlack
		}
		if until := s.BeforeOutage(h.Consumer, silentSince, tree.Time(margin.Microseconds())); until != 0 {
			op.Claims = append(op.Claims, tree.LastSeen{Consumer: h.Consumer, At: until})
		}
	}
	return op
}

// writeEnds ends holds. now is the cluster time, or 0 if that is unknown.
func (k *Keeper) writeEnds(t *term, ending []tree.EndedHold, now tree.Time) error {
	view := k.View()
	seen := t.lastSeen(view.Tree, ending, max(now, view.LogTime()))
	if len(seen.Claims) == 0 || k.WriteAll == nil {
		return k.Write(tree.EndHolds{Holds: ending})
	}
	return k.WriteAll(tree.EndHolds{Holds: ending}, seen)
}
