package lifecycle

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

var errNoReply = errors.New("the connection broke")

// simulateOffer runs a test once a waiter has sent its first offer, in a cluster with records and in one without.
func simulateOffer(t *testing.T, wait time.Duration, test func(*box, *orphan)) {
	t.Helper()
	for name, recorded := range map[string]bool{"with a record": true, "without a record": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(_ *testing.T, b *box) {
				s := &testSubmission{box: b, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
				options := dispatchOptions(s.id, s)
				options.Recorded, options.Wait = recorded, wait
				s.waiter = b.dispatch(options).awaitState(Offering)
				defer s.waiter.cancel()
				test(b, &orphan{testSubmission: s, offer: <-s.offers})
			})
		})
	}
}

// awaitNextOffer returns once the waiter has sent another offer, and leaves that in offers.
func (o *orphan) awaitNextOffer() {
	o.box.t.Helper()
	o.waiter.await("another offer", func() bool { return len(o.offers) > 0 })
}

// wantNoStart checks that a job ends with an error before its command starts.
func (j *testJob) wantNoStart() {
	j.box.t.Helper()
	<-j.awaitState(Done).done
	if j.err == nil || !j.started.IsZero() {
		j.box.t.Errorf("got the error %v and the start %v, want an error and no start", j.err, j.started)
	}
}

func TestEveryFailedOfferIsRevoked(t *testing.T) {
	simulateOffer(t, -1, func(b *box, o *orphan) {
		for _, reply := range []error{errNoReply, &Declined{Reason: "no log"}, context.DeadlineExceeded} {
			o.replies <- reply
			o.awaitNextOffer()
			o.deliver().wantNoStart()
			o.offer = <-o.offers
		}
		o.deliver().awaitState(Running)
		o.replies <- nil
		o.wantNoOffer(nil)
		b.wantClaims(1)
	})
}

// The end of the wait must not end the revocation: the user would be told that a running job has never started.
func TestOfferWithoutReplyIsSettledAfterOutage(t *testing.T) {
	for name, wait := range map[string]time.Duration{"waits": -1, "wait is over": time.Second} {
		t.Run(name, func(t *testing.T) {
			simulateOffer(t, wait, func(b *box, o *orphan) {
				j := o.deliver().awaitState(Running)
				b.store.Always(clienttest.NotApplied)
				o.replies <- errNoReply
				time.Sleep(3 * revokeTimeout)
				b.store.Always(nil)
				o.wantNoOffer(nil)
				j.awaitState(Running)
				b.wantClaims(1)
			})
		})
	}
}

func TestRevocationWaitsOnlyForAReplaceableToken(t *testing.T) {
	for _, r := range []role{dispatching, dispatchingAttached} {
		for fixed, want := range map[bool]error{false: nil, true: ErrMayHaveStarted} {
			simulate(t, func(_ *testing.T, b *box) {
				s := &testSubmission{box: b, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
				options := dispatchOptions(s.id, s)
				options.Recorded, options.FixedToken = true, fixed
				s.waiter = b.dispatchAs(r, options).awaitState(Offering)
				o := &orphan{testSubmission: s, offer: <-s.offers}
				o.deliver().awaitState(Running)
				b.store.Always(clienttest.Refuse(wire.CodeUnauthenticated))
				o.replies <- errNoReply
				time.Sleep(revokeTimeout)
				b.store.Always(nil)
				o.wantNoOffer(want)
			})
		}
	}
}

func TestOfferThatCannotBeRevokedIsTheLast(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeConsumerNotFound, wire.CodeClusterMismatch, wire.CodeForbidden, wire.CodeInvalid} {
		t.Run(string(code), func(t *testing.T) {
			simulateOffer(t, -1, func(b *box, o *orphan) {
				b.store.Next(clienttest.Refuse(code))
				o.replies <- errNoReply
				o.wantNoOffer(ErrMayHaveStarted)
				b.wantClaims(1) // the job may run on it
			})
		})
	}
}

func TestMachineTakesOnlyOfferThatItCanRun(t *testing.T) {
	const otherHost = "00000000-0000-4000-8000-000000000009"
	for name, change := range map[string]func(*box, *AcceptOptions){
		"the GPU is on another machine": func(b *box, _ *AcceptOptions) {
			b.must(b.admin.CreateProvider(b.t.Context(), wire.CreateProvider{UUID: otherHost, Name: "other"}))
			b.host = otherHost
		},
		"the caller has gone": func(_ *box, o *AcceptOptions) {
			gone := make(chan struct{})
			close(gone)
			o.CallerGone = gone
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(_ *testing.T, b *box) {
				o := b.orphan(true)
				options := AcceptOptions{Job: dispatchOptions(o.id, nil).Job, Offer: o.offer, Args: []string{"train"}}
				change(b, &options)
				b.call(func(ctx context.Context, c *client.Client, m Machine, events Events) (process.Result, error) {
					return Accept(ctx, c, options, m, events)
				}).wantNoStart()
				o.revoke() // it fails after a takeover
			})
		})
	}
}

func TestResumeWithUnsettledOfferAndUnreadableRecord(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(true)
		b.store.Always(clienttest.Refuse(wire.CodeForbidden))
		o.resume(&o.offer.Offer)
		o.wantNoOffer(ErrMayHaveStarted)
	})
}

func TestRecordShowsWhetherPartHasStarted(t *testing.T) {
	const part = 2
	for _, c := range []struct {
		recordedPart  int64
		running, want bool
	}{{1, true, false}, {2, false, false}, {2, true, true}, {3, false, true}, {3, true, true}} {
		record := wire.Job{Part: c.recordedPart}
		if c.running {
			record.StartedAt = new(time.Unix(1, 0))
		}
		if got := hasStarted(&record, part); got != c.want {
			t.Errorf("the record has part %d, running=%t: got %t for part %d, want %t", c.recordedPart, c.running, got, part, c.want)
		}
	}
}
