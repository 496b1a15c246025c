package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/treetime"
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
			h.GraceUntil = new(treetime.UTC(until))
		}
	})
}

// EarlyStop returns the values of wire.Hold.StopsAt and StopsWith.
func EarlyStop(c tree.Consumer) (_ *time.Time, with string) {
	hold, _ := c.Hold()
	at, by := c.StopsAt()
	if at == hold.Until {
		return nil, ""
	}
	if by != c.UUID() {
		with = by.String()
	}
	return new(treetime.UTC(at)), with
}

// AddStops sets StopsAt for the holders whose jobs have reported a stop. If a claim has several jobs, it uses the report of the
// job that the status shows, or else of the job that stops first. A job without a report uses the report of its outer job.
func AddStops(status *wire.Status, stops []cluster.JobStop) {
	byConsumer := map[string][]cluster.JobStop{}
	for _, s := range stops {
		byConsumer[s.Consumer.String()] = append(byConsumer[s.Consumer.String()], s)
	}
	eachHolder(status, func(h *wire.StatusHolder) {
		own := byConsumer[h.Consumer]
		i := slices.IndexFunc(own, func(s cluster.JobStop) bool { return h.PID == 0 || h.PID == int64(s.PID) })
		stop, end := cluster.JobStop{BeforeEnd: true}, h.StopsAt
		if i >= 0 {
			stop, end = own[i], cmp.Or(h.GraceUntil, h.Until)
		} else if outer := byConsumer[h.StopsWith]; len(outer) == 1 {
			stop = outer[0]
		}
		if !stop.BeforeEnd {
			h.StopsAt = new(status.Now.Add(stop.In))
		} else if end != nil { // only the job can tell that it has got SIGTERM, because it goes by its own clock
			h.StopsAt = new(status.Now.Add(max(time.Millisecond, end.Sub(status.Now)-stop.In)))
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
