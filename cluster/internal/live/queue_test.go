package live

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

var (
	gpuA, gpuB = tree.UUID{1}, tree.UUID{2}
	annsJob    = tree.UUID{3}
)

// fullFarm returns the operations that create two GPUs, and give both to a job of ann.
func fullFarm() []tree.Op {
	one := []tree.InventoryOf{{Class: "PGPU", Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}}
	claim := tree.ConsumerClaim{Consumer: annsJob, Project: "lab", User: "ann"}
	var ops []tree.Op
	for _, id := range []tree.UUID{gpuA, gpuB} {
		ops = append(ops, tree.CreateProvider{UUID: id, Name: id.String()}, tree.SetInventories{Provider: tree.ByUUID(id), Inventories: one})
		claim.Allocations = append(claim.Allocations, tree.AllocationOf{Provider: tree.ByUUID(id), Class: "PGPU", Amount: 1})
	}
	return append(ops, tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: annsJob, Lease: 30})
}

// waitForGPU adds a claim with the number n to the leader's queue.
func waitForGPU(t *testing.T, leader *Service, n byte, project, user string) {
	id := tree.UUID{8: 0x80, 15: n}
	binary.BigEndian.PutUint64(id[:], uint64(time.Now().UnixMilli())<<16|0x7000) // version 7
	choice := candidates.Choice{
		Request:   candidates.Request{Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "PGPU", Amount: 1}}}}},
		Consumers: []tree.ConsumerClaim{{Consumer: id, Project: project, User: user}},
		Lease:     30,
	}
	go leader.config.Queue().Wait(t.Context(), waitqueue.Request{
		ID: id, User: user, Claim: scheduler.NewClaim(&choice), Ticket: waitqueue.Ticket{Since: leader.config.Now(), ID: id}, Timeout: time.Minute,
		Choose: func(waitqueue.Input) (waitqueue.Decision, error) {
			return waitqueue.Decision{Result: &fsm.Result{Refused: &tree.Error{Code: tree.CodeCapacityExceeded}}}, nil
		},
	})
	time.Sleep(10 * time.Millisecond)
}

func wantOwners(t *testing.T, what string, items []waitqueue.Item, want ...string) {
	t.Helper()
	var got []string
	for _, item := range items {
		got = append(got, item.User+" of "+item.Project)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s: got the claims of %q, want %q", what, got, want)
	}
}

func wantCode(t *testing.T, leader *Service, req Request, want errs.Code) {
	t.Helper()
	if resp, err := followerOf(leader).Do(t.Context(), req); errs.CodeIn(err) != want {
		t.Errorf("got %+v, %v; want %s", resp, err, want)
	}
}

func TestCancellationsReachTheLeadersQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, send := newLeader(t, fullFarm()...)
		time.Sleep(waitqueue.RebuildFor + time.Second) // a new leader waits for the queue's clients
		waitForGPU(t, leader, 1, "lab", "ann")
		waitForGPU(t, leader, 2, "lab", "bob")
		waitForGPU(t, leader, 3, "other", "ann")
		waitForGPU(t, leader, 4, "lab", "ann")
		wantOwners(t, "ann's", send(Request{QueueLimit: 9, Owner: waitqueue.Owner{User: "ann"}}).Queue, "ann of lab", "ann of other", "ann of lab")

		resp := send(Request{CancelAll: &waitqueue.OwnerCancellation{Owner: waitqueue.Owner{User: "ann"}, By: "ann", Project: "lab"}})
		wantOwners(t, "canceled", resp.Queue, "ann of lab", "ann of lab")
		if resp.Waiting != 2 {
			t.Errorf("got %+v, want two canceled claims", resp)
		}
		if resp, err := followerOf(leader).Do(t.Context(), Request{CancelAll: &waitqueue.OwnerCancellation{By: "ann"}}); err == nil {
			t.Errorf("a cancellation that names nobody got %+v, want an error", resp)
		}

		left := send(Request{QueueLimit: 9}).Queue
		wantOwners(t, "left", left, "bob of lab", "ann of other")
		wantCode(t, leader, Request{Cancel: &waitqueue.Cancellation{ID: left[0].ID, By: "ann", OwnOnly: true}}, errs.Forbidden)
		if resp := send(Request{Cancel: &waitqueue.Cancellation{ID: left[1].ID, By: "ann", OwnOnly: true}}); resp.Canceled == nil {
			t.Errorf("got %+v, want the canceled claim", resp)
		}
		wantOwners(t, "at the end", send(Request{QueueLimit: 9}).Queue, "bob of lab")
	})
}

func TestRefusalsReachTheLeadersQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, send := newLeader(t, fullFarm()...)
		devices := []waitqueue.Withheld{{Provider: gpuA, Reason: "in use"}, {Provider: gpuB, Reason: "broken"}}
		wantWithheld := func(when string, want ...waitqueue.Withheld) {
			t.Helper()
			if got := send(Request{Withheld: true}).Withheld; !slices.Equal(got, want) {
				t.Errorf("%s: got the withheld devices %v, want %v", when, got, want)
			}
		}
		wantCode(t, leader, Request{Refusal: &waitqueue.Refusal{Consumer: annsJob, User: "bob", Devices: devices}}, errs.Forbidden)
		wantWithheld("after another user's refusal")

		resp := send(Request{Refusal: &waitqueue.Refusal{Consumer: annsJob, User: "ann", Devices: devices}})
		if _, err := waitqueue.ParseTicket(resp.Ticket); err != nil {
			t.Errorf("got %+v, want a ticket", resp)
		}
		wantWithheld("after the holder's refusal", devices...)

		send(Request{Report: []Sample{{Provider: tree.UUID{9}}, {Provider: gpuB}}})
		wantWithheld("after a reading of one GPU", devices[0])
		send(Request{Refusal: &waitqueue.Refusal{Consumer: annsJob, User: "ann", Free: []tree.UUID{gpuA}}})
		wantWithheld("after the holder has freed the other")
	})
}

// A caller must be able to tell that it has to ask again, and must not take an empty response for the queue's.
func TestFormerLeaderServesNothing(t *testing.T) {
	former := New(Config{Queue: func() *waitqueue.Queue { return nil }})
	wantCode(t, former, Request{CancelAll: &waitqueue.OwnerCancellation{Owner: waitqueue.Owner{User: "ann"}}}, errs.NoLeader)
	if helps, err := former.Helps(t.Context(), nil, nil); errs.CodeIn(err) != errs.NoLeader {
		t.Errorf("Helps() = %t, %v; want %s", helps, err, errs.NoLeader)
	}
	if demand, err := former.Demand(t.Context()); errs.CodeIn(err) != errs.NoLeader {
		t.Errorf("Demand() = %v, %v; want %s", demand, err, errs.NoLeader)
	}
}
