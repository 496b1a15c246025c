package waitqueue

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

func (v *visitor) depart(caller string) {
	v.t.Helper()
	if err := v.queue.Depart(v.t.Context(), Departure{Ticket: v.ticket, Caller: caller}); err != nil {
		v.t.Fatal(err)
	}
}

func TestDepartureKeepsRank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 4)
		ann.depart("somebody else")
		ann.wantOrder("ann", "bob")
		ann.depart("")
		ann.wantOrder("bob")
		if n, _ := query(t.Context(), ann.queue, func() (int, error) { return len(ann.queue.past.canceled), nil }); n != 0 {
			t.Errorf("got %d cancellations, want 0", n)
		}
		stay(9*time.Minute, bob)
		stay(time.Second, ann, bob)
		ann.wantOrder("ann", "bob")

		holder.release()
		ann.want(true, "after the holder's release")
		ann.depart("")
		ann.release()
		ann.want(true, "after releasing a claim that came too late")
	})
}

func TestDepartureWaitsForProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 4)
		holder.release()
		choice := &candidates.Choice{
			Request:   candidates.Request{Rules: candidates.OneMachine, Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "PGPU", Amount: 1}}}}},
			Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{9}, Project: "lab", User: "ann"}}, Lease: 30,
		}
		commitSlowly := func(in Input) (Decision, error) {
			d, err := ann.chooser(choice)(in)
			d.Propose = func() (func(context.Context) (fsm.Result, error), error) {
				return func(context.Context) (fsm.Result, error) {
					time.Sleep(time.Second)
					ann.apply(d.Txn.Ops...)
					return fsm.Result{Index: 1}, nil
				}, nil
			}
			return d, err
		}
		ticket, _ := ParseTicket(ann.ticket)
		id := tree.UUID{8: 0x80}
		binary.BigEndian.PutUint64(id[:], uint64(time.Now().UnixMilli())<<16|0x7000) // version 7
		go ann.queue.Wait(t.Context(), Request{ID: id, Claim: scheduler.NewClaim(choice), Ticket: ticket, Timeout: PollTimeout, Choose: commitSlowly})
		time.Sleep(100 * time.Millisecond)
		ann.depart("")
		if !hasHold(ann.view.Load().Tree, tree.UUID{9}) {
			t.Error("got no claim after Depart, want it to wait for the proposed one")
		}
	})
}
