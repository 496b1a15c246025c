package waitqueue

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// endings change a request so that its response ends the wait without a claim.
var endings = map[string]func(*Request){
	"rejection": func(r *Request) {
		r.Choose = func(Input) (Decision, error) {
			return Decision{Result: &fsm.Result{Refused: &tree.Error{Code: tree.CodeProviderNotFound}}}, nil
		}
	},
	"search too hard": func(r *Request) {
		r.Choose = func(Input) (Decision, error) { return Decision{}, candidates.ErrTooHard }
	},
	"internal error": func(r *Request) {
		r.Choose = func(Input) (Decision, error) { return Decision{}, errors.New("broken") }
	},
	"last request": func(r *Request) { r.Last = true },
}

// request returns the visitor's next request.
func (v *visitor) request() Request { return v.requestAt(time.Now()) }

// requestAt is like request, with the given time in the request's ID.
func (v *visitor) requestAt(at time.Time) Request {
	id := tree.UUID{6: 0x70, 8: 0x80}
	millis := at.UnixMilli()
	for i := range 6 {
		id[i] = byte(millis >> (40 - 8*i)) //nolint:gosec // its lowest byte
	}
	ticket, err := ParseTicket(v.ticket)
	if err != nil {
		ticket = Ticket{clusterNow(), id}
	}
	consumer := id
	if v.job != "" {
		consumer, _ = tree.ParseUUID(jobid.Consumer(v.job, id.String()))
	}
	choice := &candidates.Choice{
		Request:   candidates.Request{Rules: candidates.OneMachine, Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "PGPU", Amount: v.gpus}}}}},
		Consumers: []tree.ConsumerClaim{{Consumer: consumer, Project: "lab", User: v.user}}, Lease: 30,
	}
	return Request{ID: id, Claim: scheduler.NewClaim(choice), Ticket: ticket, Timeout: time.Second, Choose: v.chooser(choice)}
}

// missResponse sends a request that end has changed, and discards the response.
func (v *visitor) missResponse(end func(*Request)) {
	v.t.Helper()
	request := v.request()
	end(&request)
	_, _, _ = v.queue.Wait(v.t.Context(), request)
	synctest.Wait()
}

func TestLostFinalResponseCostsNoPlace(t *testing.T) {
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			for _, election := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					_, ann, bob := line(t, 4, 4)
					if election {
						ann.elect()
						stay(RebuildFor+time.Second, ann, bob)
					}
					for range 2 { // the response to the repeated request is lost too
						ann.missResponse(end)
						stay(time.Minute, bob)
						ann.wantOrder("bob")
					}
					stay(time.Second, ann)
					ann.wantOrder("ann", "bob")

					ann.missResponse(end)
					stay(KeepPlaceFor+ExpireAfter, bob)
					stay(time.Second, ann)
					ann.wantOrder("bob", "ann")
				})
			}
		})
	}
}

// A stream of claims that never wait must not use up the places of those that do.
func TestClaimThatNeverWaitedLeavesNoPlace(t *testing.T) {
	for name, end := range map[string]func(*Request){
		"rejected on arrival": endings["rejection"],
		"without a wait": func(r *Request) {
			r.NoWait = true
			r.Last = true
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			(&visitor{rig: r, user: "holder", gpus: 4}).want(true, "on an idle machine")
			time.Sleep(time.Second)
			(&visitor{rig: r, user: "ann", gpus: 4}).missResponse(end)
			var waiting, kept int
			err := r.queue.do(t.Context(), func() {
				waiting = len(r.queue.waiting.byEntry)
				kept = r.queue.past.places.unserved
			})
			if err != nil || waiting != 0 || kept != 0 {
				t.Errorf("%s: got %d waiting claims, %d places and error %v; want none", name, waiting, kept, err)
			}
		})
	}
}

func TestUnservedPlacesAreLimited(t *testing.T) {
	var ps places
	key := fsm.TicketKey{}
	for range maxUnservedPlaces + 1 {
		ps.add(&place{ticket: newTicket(key, 1), origin: newTicket(key, 1).ID, unserved: true})
	}
	ps.add(&place{ticket: newTicket(key, 1)})
	if got, want := len(ps.byTicket), 2*maxUnservedPlaces+1; got != want {
		t.Errorf("got %d tickets, want %d", got, want)
	}
	ps.expire(fsm.New(nil).View().Tree, time.Now())
	if len(ps.byTicket) != 0 || ps.unserved != 0 {
		t.Errorf("after their expiry, got %d tickets and a count of %d; want none", len(ps.byTicket), ps.unserved)
	}
}
