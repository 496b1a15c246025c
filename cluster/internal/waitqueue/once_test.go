package waitqueue

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// start sends a request in the background, and returns once the queue has it.
func (r *rig) start(ctx context.Context, request Request) <-chan response {
	done, queue := make(chan response, 1), r.queue
	go func() {
		result, waiting, err := queue.Wait(ctx, request)
		done <- response{result: result, waiting: waiting, err: err}
	}()
	time.Sleep(10 * time.Millisecond)
	return done
}

// withCommit makes the proposals of a request take longer than a client may be absent. outcome then makes the claim or not, and returns the result.
func withCommit(request Request, outcome func(tree.Txn) (fsm.Result, error)) Request {
	choose := request.Choose
	request.Choose = func(in Input) (Decision, error) {
		d, err := choose(in)
		d.Propose = func() (func(context.Context) (fsm.Result, error), error) {
			return func(context.Context) (fsm.Result, error) {
				time.Sleep(ExpireAfter + time.Second)
				return outcome(d.Txn)
			}, nil
		}
		return d, err
	}
	return request
}

func (r *rig) commit(txn tree.Txn) (fsm.Result, error) {
	r.apply(txn.Ops...)
	return fsm.Result{Index: r.view.Load().Index}, nil
}

func (r *rig) wantClaims(when string, want int) {
	r.t.Helper()
	if got := r.view.Load().Tree.NumConsumers(); got != want {
		r.t.Errorf("%s: got %d claims, want %d", when, got, want)
	}
}

// While Ann's claim is being committed, nothing may propose it again, give its GPUs away, or tell her that it was not made.
func TestProposedClaimIsNeitherRepeatedNorDenied(t *testing.T) {
	for name, test := range map[string]struct {
		event func(ann *visitor, first Request, disconnect func())
		want  errs.Code // of the first request
	}{
		"its time is over": {func(*visitor, Request, func()) {}, ""},
		"a copy arrives":   {func(ann *visitor, first Request, _ func()) { ann.start(ann.t.Context(), first) }, ""},
		"another request has the ticket": {func(ann *visitor, _ Request, _ func()) {
			if got := <-ann.start(ann.t.Context(), ann.request()); errs.CodeIn(got.err) != errs.Busy {
				ann.t.Errorf("the second request got %+v, want %s", got, errs.Busy)
			}
		}, ""},
		"Bob asks for four GPUs": {func(ann *visitor, _ Request, _ func()) {
			(&visitor{rig: ann.rig, user: "bob", gpus: 4}).want(false, "while a claim is proposed")
		}, ""},
		"it is canceled": {func(ann *visitor, _ Request, _ func()) {
			item, err := ann.queue.Cancel(ann.t.Context(), Cancellation{ID: ann.job, By: "ann"})
			if all := ann.cancelAll(); item != nil || err != nil || len(all) > 0 {
				ann.t.Errorf("got the canceled claims %+v and %+v and the error %v, want none", item, all, err)
			}
		}, ""},
		"the connection breaks": {func(_ *visitor, _ Request, disconnect func()) { disconnect() }, errs.OutcomeUnknown},
		"the term ends":         {func(ann *visitor, _ Request, _ func()) { ann.elect() }, errs.OutcomeUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				holder, ann := &visitor{rig: r, user: "holder", gpus: 4}, &visitor{rig: r, user: "ann", job: "0000000a", gpus: 1}
				holder.want(true, "on an idle machine")
				stay(time.Second, ann)
				holder.release()
				ctx, disconnect := context.WithCancel(t.Context())
				defer disconnect()
				request := withCommit(ann.request(), r.commit)
				done := r.start(ctx, request)
				time.Sleep(sweepInterval)
				test.event(ann, request, disconnect)
				if got := <-done; got.waiting != nil || errs.CodeIn(got.err) != test.want {
					t.Errorf("got %+v, want no Waiting response, and the error code %q", got, test.want)
				}
				time.Sleep(2 * ExpireAfter)
				r.wantClaims("in the end", 1)
			})
		})
	}
}

// A proposal that has lost a race is chosen again. After any other failure the client must decide, because its claim may exist.
func TestFailedProposal(t *testing.T) {
	conflict := fsm.Result{Refused: &tree.Error{Code: tree.CodeCapacityExceeded}}
	for name, test := range map[string]struct {
		result        fsm.Result
		err           error
		wantProposals int
	}{
		"conflict":        {conflict, nil, 2},
		"given up":        {fsm.Result{Refused: &tree.Error{Code: tree.CodeGivenUp}}, nil, 1},
		"unknown outcome": {fsm.Result{}, errs.New(errs.OutcomeUnknown, nil, "injected"), 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, _ := line(t, 4, 4)
			holder.release()
			proposals := 0
			request := withCommit(ann.request(), func(txn tree.Txn) (fsm.Result, error) {
				if proposals++; proposals == 1 {
					return test.result, test.err
				}
				return ann.commit(txn)
			})
			request.Timeout = PollTimeout
			got := <-ann.start(t.Context(), request)
			granted := got.waiting == nil && got.err == nil && got.result.Refused == nil
			if proposals != test.wantProposals || granted != (proposals == 2) || errs.CodeIn(got.err) != errs.CodeIn(test.err) {
				t.Errorf("%s: got %+v after %d proposals, want %d proposals and the result of the last", name, got, proposals, test.wantProposals)
			}
		})
	}
}

// A request joins an open one with its ID only if it is a copy, from the same caller and for the same user.
func TestOpenRequestIDServesNobodyElse(t *testing.T) {
	for name, change := range map[string]func(*Request){
		"another question": func(r *Request) { r.Fingerprint = fsm.RequestFingerprint{1} },
		"another caller":   func(r *Request) { r.User = "bob" },
		"another user": func(r *Request) {
			choice := *r.Claim.Choice()
			choice.Consumers = []tree.ConsumerClaim{{Consumer: r.ID, Project: "lab", User: "bob"}}
			r.Claim = scheduler.NewClaim(&choice)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, _ := line(t, 4, 4)
			request := ann.request()
			first := ann.start(t.Context(), request)
			change(&request)
			second := ann.start(t.Context(), request)
			holder.release()
			if got := <-second; got.result.Refused == nil || got.result.Refused.Code != tree.CodeRequestIDReused {
				t.Errorf("%s: got %+v, want %s", name, got, tree.CodeRequestIDReused)
			}
			if got := <-first; got.result.Index == 0 || got.result.Refused != nil {
				t.Errorf("%s: the first request got %+v, want its claim", name, got)
			}
		})
	}
}

// Ann has moved on to another request ID, and may have got her claim with that. A copy of an earlier request then arrives.
func TestCopyOfAnsweredRequestMakesNoClaim(t *testing.T) {
	// ahead is the error of the time in the ID of the first request.
	for _, test := range []struct{ delay, ahead time.Duration }{{0, 0}, {30 * time.Second, 0}, {70 * time.Second, 0}, {190 * time.Second, 0}, {190 * time.Second, 4 * time.Minute}} {
		for _, election := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				holder, ann := &visitor{rig: r, user: "holder", gpus: 4}, &visitor{rig: r, user: "ann", gpus: 1}
				holder.want(true, "on an idle machine")
				time.Sleep(time.Second)
				first := ann.requestAt(time.Now().Add(test.ahead))
				ann.ticket = (<-r.start(t.Context(), first)).waiting.Ticket
				replaced := ann.requestAt(time.Now().Add(20 * time.Second)) // by a clock that is ahead
				open := r.start(t.Context(), replaced)
				ann.want(false, "with a new request")
				synctest.Wait()
				if len(open) == 0 {
					t.Error("the replaced request is still open, want a Waiting response")
				}
				holder.release()
				ann.want(true, "after the release")
				if election {
					r.elect()
				}
				time.Sleep(test.delay)
				for _, late := range []Request{first, replaced, first, replaced} {
					late.Last = true
					<-r.start(t.Context(), late)
				}
				r.wantClaims(fmt.Sprintf("%+v, election: %t", test, election), 1)
			})
		}
	}
}

func TestProposalsThatKeepFailingCostNoPlace(t *testing.T) {
	for code, want := range map[tree.Code]int{tree.CodeCapacityExceeded: maxConflicts, tree.CodeAccountChanged: 1} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, _ := line(t, 4, 4)
			holder.release()
			request, proposals := ann.request(), 0
			choose := request.Choose
			request.Timeout = PollTimeout
			request.Choose = func(in Input) (Decision, error) {
				d, err := choose(in)
				d.Propose = func() (func(context.Context) (fsm.Result, error), error) {
					proposals++
					return func(context.Context) (fsm.Result, error) { return fsm.Result{Refused: &tree.Error{Code: code}}, nil }, nil
				}
				return d, err
			}
			if got := <-ann.start(t.Context(), request); got.waiting != nil || proposals != want {
				t.Errorf("%v: got %+v after %d proposals, want a failure after %d", code, got, proposals, want)
			}
			ann.wantOrder("ann", "bob")
			ann.want(true, "at her next request")
		})
	}
}

// A request that an earlier attempt has executed gets that result.
func TestStoredResultEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 4)
		holder.release()
		request := ann.request()
		request.Choose = func(Input) (Decision, error) { return Decision{Result: &fsm.Result{Index: 77}}, nil }
		if got := <-ann.start(t.Context(), request); got.result.Index != 77 || got.err != nil {
			t.Errorf("got %+v, want the stored result", got)
		}
		bob.want(true, "after Ann's wait has ended")
	})
}

func TestInterruptedRequestThatDoesNotWaitKeepsNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := line(t, 4, 4)
		request := (&visitor{rig: ann.rig, user: "cyd", gpus: 4}).request()
		request.NoWait, request.Timeout = true, PollTimeout
		ctx, interrupt := context.WithCancel(t.Context())
		done := ann.start(ctx, request)
		interrupt()
		<-done
		ann.wantOrder("ann", "bob")
	})
}

func TestStoppedQueueSendsClientsToTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := line(t, 4, 4)
		ann.stop()
		synctest.Wait()
		_, err := ann.queue.Demand(t.Context())
		if got := <-ann.start(t.Context(), ann.request()); errs.CodeIn(got.err) != errs.NoLeader || errs.CodeIn(err) != errs.NoLeader {
			t.Errorf("got %+v for a claim and %v for a query, want %s", got, err, errs.NoLeader)
		}
	})
}
