package waitqueue

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
	"github.com/treenode/treenode/internal/jobid"
)

// A rig is a queue on one machine with four GPUs, whose agent calls every 20 seconds. Use it in a
// synctest bubble.
type rig struct {
	t     *testing.T
	view  atomic.Pointer[fsm.View]
	queue *Queue
	stop  context.CancelFunc
	fair  bool         // the order of the next queue
	ahead atomic.Int64 // how far the queue's time is ahead, in microseconds
	// append is the Config.Append of the next queue. writing serializes the changes of view.
	append  func([]byte) error
	writing sync.Mutex
}

func clusterNow() tree.Time { return tree.Time(time.Now().UnixMicro()) }

func gpuUUID(i int) tree.UUID { return tree.UUID{1, byte(i)} }

func newRig(t *testing.T) *rig {
	r, m := &rig{t: t}, fsm.New(nil)
	if _, err := m.Apply(1, fsm.EncodeLevel(clusterNow(), fsm.Level, [16]byte{1})); err != nil {
		t.Fatal(err)
	}
	r.view.Store(m.View().WithoutQueueMark()) // without a log, each new leader pauses
	r.elect()
	r.apply(tree.CreateProvider{UUID: tree.UUID{2}, Name: "host"}, tree.ChangeTraits{Provider: tree.ByName("host"), Traits: []string{"COMPUTE_NODE"}},
		tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: tree.UUID{2}, Every: 20}}})
	for i := range 4 {
		r.apply(tree.CreateProvider{UUID: gpuUUID(i), Name: fmt.Sprint("gpu", i), Parent: tree.ByName("host")},
			tree.SetInventories{Provider: tree.ByUUID(gpuUUID(i)), Inventories: []tree.InventoryOf{{Class: "PGPU", Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}}})
	}
	return r
}

// elect replaces the queue, as a new leader does.
func (r *rig) elect() {
	if r.stop != nil {
		r.stop()
	}
	ctx, stop := context.WithCancel(r.t.Context())
	now := func() tree.Time { return clusterNow() + tree.Time(r.ahead.Load()) }
	r.queue, r.stop = New(Config{View: r.view.Load, Now: now, Fair: r.fair, Append: r.append}), stop
	go r.queue.Run(ctx)
}

func (r *rig) apply(ops ...tree.Op) {
	r.writing.Lock()
	defer r.writing.Unlock()
	view := *r.view.Load()
	next, _, err := view.Tree.Apply(clusterNow(), tree.Txn{Ops: ops}, nil)
	if err != nil {
		r.t.Error(err)
		return
	}
	view.Tree, view.Index = next, view.Index+1
	r.view.Store(&view)
}

// A visitor is a client that polls when the test says so.
type visitor struct {
	*rig
	caller   string // the authenticated user, if any
	user     string
	job      string // the job ID that the visitor has chosen, if any
	gpus     int64
	cpus     int64       // instead of GPUs
	lock     tree.UUID   // a lock's provider, instead of GPUs
	without  []string    // forbidden traits
	within   []tree.UUID // the claims of the jobs in which the visitor runs
	lasts    time.Duration
	timeout  time.Duration // of a poll; 0 means a millisecond
	ticket   string
	consumer tree.UUID
	last     Waiting
	submits  bool // the visitor submits its job to the background
	leaves   bool // after one request, even if that was not evaluated
}

// poll makes requests until one is evaluated, and reports whether it got a claim.
func (v *visitor) poll() bool {
	v.t.Helper()
	for {
		id := tree.UUID(uuid.Must(uuid.NewV7()))
		millis := time.Now().UnixMilli() // NewV7 never goes back to the time of a new bubble
		for i := range 6 {
			id[i] = byte(millis >> (40 - 8*i)) //nolint:gosec // its lowest byte
		}
		ticket, err := ParseTicket(v.ticket)
		if err != nil {
			ticket = Ticket{clusterNow(), id}
		}
		wanted := candidates.Resource{Class: "PGPU", Amount: v.gpus}
		if v.cpus > 0 {
			wanted = candidates.Resource{Class: "VCPU", Amount: v.cpus}
		}
		if !v.lock.IsZero() {
			wanted = candidates.Resource{Class: holdrule.LockClass, Amount: 1}
		}
		consumer := id
		if v.job != "" {
			consumer, _ = tree.ParseUUID(jobid.Consumer(v.job, id.String()))
		}
		if v.submits {
			consumer, _ = tree.ParseUUID(jobid.Submitted.Mark(consumer.String()))
		}
		choice := &candidates.Choice{
			Request:   candidates.Request{Rules: candidates.OneMachine, Below: v.lock, Groups: []candidates.Group{{Resources: []candidates.Resource{wanted}, Forbidden: v.without}}},
			Consumers: []tree.ConsumerClaim{{Consumer: consumer, Project: "lab", User: v.user}}, Lease: 30, For: v.lasts.Microseconds(),
		}
		_, waiting, err := v.queue.Wait(v.t.Context(), Request{ID: id, User: v.caller, Claim: scheduler.NewClaim(choice, v.within...), Ticket: ticket, Timeout: max(v.timeout, time.Millisecond), Choose: v.chooser(choice)})
		if err != nil {
			v.t.Fatal(err)
		}
		if waiting == nil {
			v.consumer = consumer
			return true
		}
		if v.ticket, v.last = waiting.Ticket, *waiting; waiting.Cause != ForTurn || v.leaves {
			return false
		}
	}
}

func (r *rig) chooser(choice *candidates.Choice) func(Input) (Decision, error) {
	return func(in Input) (Decision, error) {
		claim, next, err := candidates.Choose(in.State, in.At, choice)
		if err != nil {
			return Decision{Result: &fsm.Result{Refused: &tree.Error{Code: tree.CodeCapacityExceeded}}}, nil //nolint:nilerr // there is no room
		}
		ops := choice.Ops(claim, 0)
		return Decision{Txn: tree.Txn{Ops: ops}, Next: next, Propose: func() (func(context.Context) (fsm.Result, error), error) {
			r.apply(ops...)
			return func(context.Context) (fsm.Result, error) { return fsm.Result{Index: r.view.Load().Index}, nil }, nil
		}}, nil
	}
}

func (v *visitor) want(served bool, when string) {
	v.t.Helper()
	if got := v.poll(); got != served {
		v.t.Fatalf("%s: %s is served: %v, want %v; last response %+v", when, v.user, got, served, v.last)
	}
}

func (v *visitor) release() { v.apply(tree.Release{Consumers: []tree.UUID{v.consumer}}) }

// refuse gives the claim back because of its first GPU, and returns that.
func (v *visitor) refuse() tree.UUID {
	v.t.Helper()
	c, _ := v.view.Load().Tree.FindConsumer(v.consumer)
	device := c.Allocations()[0].Provider.UUID()
	ticket, err := v.queue.Refuse(v.t.Context(), Refusal{Consumer: v.consumer, User: v.user, Caller: v.caller, Ticket: v.ticket, Devices: []Withheld{{device, "locked"}}})
	if err != nil {
		v.t.Fatal(err)
	}
	v.ticket = ticket
	v.release()
	return device
}

// stay lets time pass, in which the visitors poll and none is served.
func stay(d time.Duration, visitors ...*visitor) {
	visitors[0].t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Second) {
		for _, v := range visitors {
			v.want(false, fmt.Sprint(time.Until(end), " before the end of a stay"))
		}
	}
}

func (r *rig) wantOrder(want ...string) {
	r.t.Helper()
	items, _, _ := r.queue.List(r.t.Context(), Selection{Limit: 10})
	var got []string
	for _, item := range items {
		got = append(got, item.User)
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("the queue is %v, want %v", got, want)
	}
}

// line returns a holder of all GPUs, and two visitors that wait for the given numbers.
func line(t *testing.T, first, second int64) (holder, ann, bob *visitor) {
	r := newRig(t)
	holder, ann, bob = &visitor{rig: r, user: "holder", gpus: 4}, &visitor{rig: r, user: "ann", gpus: first}, &visitor{rig: r, user: "bob", gpus: second}
	holder.want(true, "on an idle machine")
	stay(time.Second, ann, bob)
	return holder, ann, bob
}

// A client reaches a new leader once, and then needs some seconds to find another node.
func TestRoomIsKeptAfterOneRequestToANewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 4)
		ann.elect()
		holder.release()
		ann.leaves = true
		ann.want(false, "at her first request")
		ann.leaves = false
		time.Sleep(RebuildFor + time.Second)
		bob.want(false, "while ann is briefly absent")
		ann.want(true, "on her return")
	})
}

func TestPlaceIsKeptDuringAnAbsence(t *testing.T) {
	for _, election := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, ann, bob := line(t, 4, 4)
			if election {
				ann.elect()
			}
			stay(15*time.Second, bob)
			if ann.wantOrder("bob"); ann.queue.Len() != 1 {
				t.Errorf("%d slots are filled, want 1", ann.queue.Len())
			}
			stay(10*time.Minute-15*time.Second, bob)
			stay(time.Second, ann)
			ann.wantOrder("ann", "bob")

			stay(KeepPlaceFor+2*ExpireAfter, bob)
			stay(time.Second, ann)
			ann.wantOrder("bob", "ann")
		})
	}
}

func TestInventedTicketHasNoRank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, bob := line(t, 4, 4)
		ann.elect()
		stay(15*time.Second, ann)
		ticket, _ := ParseTicket(bob.ticket)
		bob.ticket = Ticket{1, ticket.ID}.String()
		stay(time.Second, bob)
		ann.wantOrder("ann", "bob")
	})
}

func TestTicketOfAServedClaim(t *testing.T) {
	for _, expires := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, bob := line(t, 4, 4)
			holder.release()
			ann.want(true, "after the release")
			if expires { // as if the response had been lost
				hold, _ := ann.view.Load().Tree.HoldOf(ann.consumer)
				ann.apply(tree.EndHolds{Holds: []tree.EndedHold{{Consumer: ann.consumer, Revision: hold.Revision}}})
			} else {
				ann.release()
			}
			ann.want(expires, "with the same ticket")
			bob.want(!expires, "after her")
		})
	}
}

func TestRefusedDeviceIsWithheld(t *testing.T) {
	for name, free := range map[string]func(ann, bob *visitor, device tree.UUID){
		"until it is reported free": func(ann, _ *visitor, device tree.UUID) {
			if _, err := ann.queue.Refuse(ann.t.Context(), Refusal{Consumer: ann.consumer, User: "ann", Free: []tree.UUID{device}}); err != nil {
				ann.t.Fatal(err)
			}
		},
		"for two heartbeats": func(ann, bob *visitor, _ tree.UUID) {
			stay(27*time.Second, ann, bob)
			time.Sleep(3 * time.Second)
		},
		"until an agent looks shortly before its end": func(ann, bob *visitor, device tree.UUID) {
			for range 2 {
				ann.want(false, "before the agent's last look")
				if err := ann.queue.Measured(ann.t.Context(), []tree.UUID{device}); err != nil {
					ann.t.Fatal(err)
				}
				if withheld, _ := ann.queue.Withheld(ann.t.Context()); len(withheld) > 0 {
					stay(22*time.Second, ann, bob)
				}
			}
		},
		"until its cordon is lifted": func(ann, bob *visitor, device tree.UUID) {
			ann.apply(tree.CordonProvider{Provider: tree.ByUUID(device), Reason: inUse(7)})
			stay(time.Second, ann, bob)
			ann.apply(tree.UncordonProvider{Provider: tree.ByUUID(device)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				holder, ann, bob := line(t, 4, 1)
				holder.release()
				ann.want(true, "after the release")
				device := ann.refuse()
				bob.want(false, "before ann is back")
				if _, err := ann.queue.Refuse(t.Context(), Refusal{Consumer: ann.consumer, User: "bob", Free: []tree.UUID{device}}); err != nil {
					t.Fatal(err)
				}
				stay(9*time.Second, ann, bob)
				if got, want := bob.last.Withheld, (Withheld{device, "locked"}); got == nil || *got != want {
					t.Errorf("bob is told of %v, want %v", got, want)
				}
				free(ann, bob, device)
				bob.want(false, "once it is free")
				ann.want(true, "once it is free")
			})
		})
	}
}

// The agent may have read the driver before the process appeared for which the device was refused.
func TestMeasurementDoesNotEndNewRefusal(t *testing.T) {
	for _, every := range []uint32{1, 5, 6, 60} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, _ := line(t, 4, 1)
			ann.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: tree.UUID{2}, Every: every}}})
			holder.release()
			ann.want(true, "after the release")
			device := ann.refuse()
			if err := ann.queue.Measured(t.Context(), []tree.UUID{device}); err != nil {
				t.Fatal(err)
			}
			if withheld, err := ann.queue.Withheld(t.Context()); err != nil || len(withheld) != 1 {
				t.Errorf("with a heartbeat of %d s: got the withheld devices %v, %v; want one", every, withheld, err)
			}
		})
	}
}

func TestReservationLastsWhileClaimIsGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 2, 4)
		holder.release()
		ann.want(true, "after the release")
		if _, err := ann.queue.Refuse(t.Context(), Refusal{Consumer: ann.consumer}); err != nil {
			t.Fatal(err)
		}
		bob.want(false, "before ann has released her claim")
		(&visitor{rig: ann.rig, user: "cyd", gpus: 1}).want(false, "behind bob")
	})
}

func TestOnlyOwnNewClaimsCanBeRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, _, _ := line(t, 1, 1)
		refusal := Refusal{Consumer: holder.consumer, User: "bob", Devices: []Withheld{{gpuUUID(0), "locked"}}}
		if _, err := holder.queue.Refuse(t.Context(), refusal); err == nil {
			t.Error("bob has refused another user's claim")
		}
		time.Sleep(refuseWithin + time.Second)
		refusal.User = holder.user
		if _, err := holder.queue.Refuse(t.Context(), refusal); err == nil {
			t.Error("a claim that was used for minutes has got its place back")
		}
	})
}

func TestRefusalKeepsItsShareOfALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		first, second := &visitor{rig: r, user: "ann", gpus: 1}, &visitor{rig: r, user: "ann", gpus: 1}
		first.apply(tree.SetUserLimit{User: "ann", Class: "PGPU", Amount: 1})
		first.want(true, "on an idle machine")
		stay(time.Second, second)
		first.refuse()
		second.want(false, "before the first is back")
		first.want(true, "on another GPU")
	})
}

// Two leaders can give out the same arrival time, from which a claim's ID is derived.
func TestTicketsOfTwoLeadersHaveDistinctIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		(&visitor{rig: r, user: "holder", gpus: 4}).want(true, "at first")
		ann, bob := &visitor{rig: r, user: "ann", gpus: 1, leaves: true}, &visitor{rig: r, user: "bob", gpus: 1, leaves: true}
		time.Sleep(time.Second)
		for _, v := range []*visitor{ann, bob} {
			r.elect()
			_ = r.queue.do(t.Context(), func() { r.queue.waiting.lastArrival = clusterNow() + 1000 }) // both get the same arrival time
			v.want(false, "under its first leader")
		}
		time.Sleep(time.Second)
		r.elect()
		ann.leaves, bob.leaves = false, false
		ann.want(false, "under the last leader")
		bob.want(false, "under the last leader")
		ann.want(false, "when both are back")
		items, _, err := r.queue.List(t.Context(), Selection{Limit: 10})
		if err != nil || len(items) != 2 || items[0].ID == items[1].ID {
			t.Fatalf("got the claims %+v, %v; want two with distinct IDs", items, err)
		}
	})
}

// Before format level 9, the claims of an administrator have no user.
func TestCallerKeepsPlaceWhenClaimGetsUser(t *testing.T) {
	for _, absence := range []time.Duration{0, 2 * ExpireAfter} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			holder, ann, bob := &visitor{rig: r, user: "holder", gpus: 4}, &visitor{rig: r, caller: "ann", gpus: 1}, &visitor{rig: r, caller: "bob", user: "bob", gpus: 1}
			holder.want(true, "on an idle machine")
			stay(time.Second, ann, bob)
			stay(absence, bob)
			ann.user = "ann"
			stay(time.Second, ann)
			r.wantOrder("ann", "bob")

			thief := &visitor{rig: r, caller: "cyd", user: "cyd", gpus: 1, ticket: ann.ticket}
			stay(time.Second, thief)
			r.wantOrder("ann", "bob", "cyd")
		})
	}
}

func TestCallerKeepsPlaceAfterRefusingClaimWithoutUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		holder, ann, bob := &visitor{rig: r, user: "holder", gpus: 4}, &visitor{rig: r, caller: "ann", gpus: 4}, &visitor{rig: r, user: "bob", gpus: 4}
		holder.want(true, "on an idle machine")
		stay(time.Second, ann, bob)
		holder.release()
		ann.want(true, "after the release")
		r.elect()
		ann.refuse()
		ann.user = "ann" // the cluster has switched to format level 9
		stay(2*ExpireAfter, ann, bob)
		r.wantOrder("ann", "bob")
	})
}

// The waiter of a submitted job can die before it has stored a new ticket.
func TestOldTicketKeepsPlaceAfterRefusalToNewLeader(t *testing.T) {
	for _, hasReturned := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, bob := line(t, 4, 4)
			holder.release()
			ann.want(true, "after the release")
			stored := ann.ticket
			ann.elect()
			ann.refuse()
			if hasReturned {
				stay(time.Second, ann)
			}
			ann.ticket = stored
			stay(2*ExpireAfter, ann, bob)
			ann.wantOrder("ann", "bob")
		})
	}
}

func TestRefusedCPUsAreOfferedOnceTheirJobHasResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		cpus := tree.InventoryOf{Class: "VCPU", Total: 8, MinUnit: 1, MaxUnit: 8, StepSize: 1, Ratio: tree.One}
		r.apply(tree.SetInventories{Provider: tree.ByName("host"), Inventories: []tree.InventoryOf{cpus}})
		ann := &visitor{rig: r, user: "ann", cpus: 5, lasts: time.Hour}
		bob := &visitor{rig: r, user: "bob", cpus: 5}
		cyd := &visitor{rig: r, user: "cyd", cpus: 1, lasts: time.Minute}
		ann.want(true, "on an idle machine")
		stay(time.Second, bob)
		hold, _ := r.view.Load().Tree.HoldOf(ann.consumer)
		r.apply(tree.EndHolds{Holds: []tree.EndedHold{{Consumer: ann.consumer, Revision: hold.Revision}}})
		bob.want(true, "after the end of the lease")
		bob.refuse()
		stay(4*time.Second, bob, cyd)
		r.apply(tree.Resume{Consumer: ann.consumer})
		time.Sleep(2 * sweepInterval)
		cyd.want(true, "after the job has resumed")
		bob.want(false, "while the job runs")
		ann.release()
		bob.want(true, "after the job")
	})
}
