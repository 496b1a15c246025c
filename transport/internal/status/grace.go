package status

import (
	"github.com/google/uuid"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// AddGrace sets GraceUntil for the holders whose claims have extra time after an outage.
func AddGrace(status *wire.Status, view *fsm.View) {
	add := func(h *wire.StatusHolder) {
		if h == nil || h.Until == nil {
			return
		}
		hold, _ := view.Tree.HoldOf(tree.UUID(uuid.MustParse(h.Consumer))) // written by holderOf
		if until := view.GraceUntil(hold); until != 0 {
			h.GraceUntil = new(timeOf(until))
		}
	}
	for _, host := range status.Hosts {
		for _, g := range host.GPUs {
			add(g.Holder)
		}
	}
	for _, pool := range status.Pools {
		for i := range pool.Shares {
			add(&pool.Shares[i].Holder)
		}
	}
}
