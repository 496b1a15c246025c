package status

import (
	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file adds to a claim's end what the tree does not have.

// AddGrace sets GraceUntil for the holders whose claims have extra time after an outage.
func AddGrace(status *wire.Status, view *fsm.View) {
	eachHolder(status, func(h *wire.StatusHolder) {
		if h.Until == nil {
			return
		}
		hold, _ := view.Tree.HoldOf(tree.UUID(uuid.MustParse(h.Consumer))) // written by holderOf
		if until := view.GraceUntil(hold); until != 0 {
			h.GraceUntil = new(timeOf(until))
		}
	})
}

// AddStops sets StopsAt for the holders whose jobs have reported a stop. Of several jobs on one claim, the
// one that is shown counts, or else the first to stop.
func AddStops(status *wire.Status, stops []cluster.JobStop) {
	if len(stops) == 0 {
		return
	}
	byConsumer := map[string][]cluster.JobStop{}
	for _, s := range stops {
		byConsumer[s.Consumer.String()] = append(byConsumer[s.Consumer.String()], s)
	}
	eachHolder(status, func(h *wire.StatusHolder) {
		for _, s := range byConsumer[h.Consumer] {
			if h.PID == 0 || h.PID == int64(s.PID) {
				h.StopsAt = new(status.Now.Add(s.In))
				return
			}
		}
	})
}

func eachHolder(status *wire.Status, visit func(*wire.StatusHolder)) {
	for _, host := range status.Hosts {
		for _, g := range host.GPUs {
			if g.Holder != nil {
				visit(g.Holder)
			}
		}
	}
	for _, pool := range status.Pools {
		for i := range pool.Shares {
			visit(&pool.Shares[i].Holder)
		}
	}
	for i := range status.Others {
		visit(&status.Others[i].Holder)
	}
}
