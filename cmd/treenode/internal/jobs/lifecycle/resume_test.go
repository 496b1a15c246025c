package lifecycle

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// orphan is a submitted job whose waiter has died after it has noted an offer.
type orphan struct {
	*testSubmission
	offer OfferedJob
}

// orphan makes a claim, and a record if recorded is set, as a waiter does before its first offer.
func (b *box) orphan(recorded bool) *orphan {
	b.t.Helper()
	o := &orphan{testSubmission: &testSubmission{box: b, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}}
	spec, c := dispatchOptions(o.id, o), b.connect()
	if recorded {
		b.must(c.SubmitJob(b.t.Context(), spec.Record()))
	}
	held, err := c.Hold(client.WithJobID(b.t.Context(), o.id), spec.Request, client.HoldOptions{Lease: 30 * time.Second, Wait: -1, Persistent: true})
	b.must(wire.Result{}, err)
	claim, _ := held.Offer()
	held.Abandon()
	o.offer = OfferedJob{Offer: claim, Job: spec.Record(), Recorded: recorded}
	return o
}

// resume starts the next waiter, with the given offer in its order.
func (o *orphan) resume(unsettled *client.Offer) *testJob {
	options := dispatchOptions(o.id, o)
	options.Recorded = o.offer.Recorded
	options.Unsettled = unsettled
	o.waiter = o.box.dispatch(options)
	return o.waiter
}

// deliver gives the noted offer to its machine.
func (o *orphan) deliver() *testJob {
	return o.box.accept(o.offer)
}

// revoke revokes the stored offer, like a waiter that dies just after the revocation.
func (o *orphan) revoke() {
	held := o.box.connect().ReopenOffer(o.offer.Offer, "")
	o.box.must(wire.Result{}, held.Revoke(o.box.t.Context(), o.offer.Offer))
}

// wantNoOffer checks that the waiter ends with the given error, or with none, and makes no offer.
func (o *orphan) wantNoOffer(want error) {
	o.box.t.Helper()
	<-o.waiter.awaitState(Done).done
	if !errors.Is(o.waiter.err, want) || len(o.offers) > 0 {
		o.box.t.Errorf("got error %v and %d offers, want %v and none", o.waiter.err, len(o.offers), want)
	}
}

// simulateOrphan runs a test in a cluster with records, and in one without.
func simulateOrphan(t *testing.T, test func(*box, *orphan)) {
	t.Helper()
	for name, recorded := range map[string]bool{"with a record": true, "without a record": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(_ *testing.T, b *box) { test(b, b.orphan(recorded)) })
		})
	}
}

func TestResumeRevokesUnsettledOffer(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		began := time.Now()
		o.resume(&o.offer.Offer).awaitState(Offering)
		if waited := time.Since(began); waited > 10*time.Second {
			b.t.Errorf("got a new claim after %v, want it before the old lease is over", waited)
		}
		o.deliver().wantEnd(process.CodeFailed)
		o.accept().awaitState(Running)
		b.wantClaims(1)
	})
}

func TestResumeAfterRevocation(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		o.revoke()
		o.resume(&o.offer.Offer)
		o.accept().awaitState(Running)
		b.wantClaims(1)
	})
}

// An offer that fails before it is stored, for example on a full disk, is revoked anyway. The next waiter
// must find its claim without the order's help.
func TestResumeGivesBackUnstoredOffer(t *testing.T) {
	for name, revoked := range map[string]bool{"open": false, "revoked": true} {
		t.Run(name, func(t *testing.T) {
			simulateOrphan(t, func(b *box, o *orphan) {
				if revoked {
					o.revoke()
				}
				began := time.Now()
				o.resume(nil).awaitState(Offering)
				if waited := time.Since(began); waited > 10*time.Second {
					b.t.Errorf("got a new claim after %v, want it before the old lease is over", waited)
				}
				o.accept().awaitState(Running)
				b.wantClaims(1)
			})
		})
	}
}

func TestResumeLeavesRunningJob(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		j := o.deliver().awaitState(Running)
		o.resume(&o.offer.Offer)
		o.wantNoOffer(nil)
		time.Sleep(time.Minute)
		j.awaitState(Running)
		b.wantClaims(1)
	})
}

func TestResumeAfterJobHasFinished(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		j := o.deliver().awaitState(Running)
		j.exitWith(3)
		j.wantEnd(3)
		o.resume(&o.offer.Offer)
		if o.offer.Recorded {
			o.wantNoOffer(nil)
			b.wantRecord(o.id, wire.JobFailed, 3)
		} else {
			o.wantNoOffer(ErrMayHaveStarted)
		}
	})
}

func TestResumeOutlastsOutage(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		b.store.Always(clienttest.NotApplied)
		o.resume(&o.offer.Offer)
		time.Sleep(time.Hour)
		b.store.Always(nil)
		o.accept().awaitState(Running)
	})
}

func TestResumeAfterRestoreWithUnsettledOffer(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		b.store.Node.Cluster = "restored" // the backup has the claim, and the record, if any, says waiting
		b.admin = b.connect()
		o.resume(&o.offer.Offer)
		o.wantNoOffer(ErrMayHaveStarted)
		if o.offer.Recorded { // the job may run, and then corrects its record
			b.wantRecord(o.id, wire.JobWaiting, -1)
		}
	})
}

func TestResumeAfterRestoreWithoutOffer(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(true)
		b.restore()
		o.resume(nil).awaitState(Offering)
		b.wantRecord(o.id, wire.JobWaiting, -1)
		o.accept().awaitState(Running)
	})
}

func TestResumeAfterRefusal(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		o := b.orphan(true)
		held := b.connect().ReopenOffer(o.offer.Offer, "")
		b.must(wire.Result{}, held.Revoke(t.Context(), o.offer.Offer))
		_, err := held.Refuse(t.Context(), nil)
		b.must(wire.Result{}, err)
		o.resume(&o.offer.Offer)
		o.accept().awaitState(Running)
	})
}

func TestResumeOfCanceledJob(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(true)
		b.cancelJob(o.id)
		o.resume(&o.offer.Offer).wantEnd(process.CodeLost)
		o.wantNoOffer(errCanceled)
		b.wantRecord(o.id, wire.JobCanceled, process.CodeLost)
		b.wantClaims(0)
	})
}

func TestResumeWithUnsettledOfferAndNoRecord(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(false)
		b.must(b.admin.Release(b.t.Context(), o.offer.Chosen.Consumer))
		o.offer.Recorded = true // as if the record had been deleted
		o.resume(&o.offer.Offer)
		o.wantNoOffer(ErrMayHaveStarted)
	})
}

func TestSuspendedJobKeepsRecord(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		first := b.start(nil).awaitState(Running)
		o := &orphan{testSubmission: &testSubmission{box: b, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}}
		o.offer.Recorded = true
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		spec := dispatchOptions(o.id, o)
		spec.Recorded = true
		events := Events{Waiting: func(context.Context, wire.Question, wire.Waiting) { cancel(ErrSuspended) }}
		if err := Dispatch(ctx, b.connect(), spec, events); err == nil {
			t.Fatal("got no error, want the job suspended")
		}
		b.wantRecord(o.id, wire.JobWaiting, -1)
		o.resume(nil)
		close(first.exit)
		o.accept().awaitState(Running)
	})
}

func TestResumeGivesBackAClaimWithoutAStoredOffer(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		o.resume(nil)
		o.accept().awaitState(Running)
		b.wantClaims(1)
	})
}

// The list of jobs shows a claim without a record as a running job.
func TestResumeBeforeFirstRecord(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(false)
		o.offer.Recorded = true
		o.resume(nil).awaitState(Offering)
		b.wantRecord(o.id, wire.JobWaiting, -1)
		o.accept().awaitState(Running)
	})
}

func TestResumeNeverRefusesTakenClaim(t *testing.T) {
	simulateOrphan(t, func(b *box, o *orphan) {
		j := o.deliver().awaitState(Running)
		o.resume(nil)
		time.Sleep(time.Minute)
		j.awaitState(Running)
		b.wantClaims(1)
	})
}

// Members of a project get "forbidden" for a claim that does not exist.
func TestResumeAfterForbiddenRevocation(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(true)
		b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			b.store.Always(nil)
			clienttest.Refuse(wire.CodeForbidden)(store, w, r)
		})
		o.resume(&o.offer.Offer)
		o.accept().awaitState(Running)
	})
}

func TestReadOutlastsOnlyErrorsThatCanPass(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		for _, c := range []struct {
			code          wire.Code
			fixed, passes bool
		}{
			{wire.CodeClusterMismatch, true, true}, {wire.CodeUnauthenticated, false, true},
			{wire.CodeUnauthenticated, true, false}, {wire.CodeForbidden, false, false},
		} {
			r := &runner{client: b.admin, FixedToken: c.fixed}
			var next error = &client.Error{WireError: &wire.Error{Kind: wire.Rejected, Code: c.code}}
			err := r.outlastOutage(t.Context(), func() (err error) {
				err, next = next, nil
				return err
			})
			if (err == nil) != c.passes {
				t.Errorf("%s with a fixed token: %t: got %v, want a second attempt: %t", c.code, c.fixed, err, c.passes)
			}
		}
	})
}

func TestResumeIgnoresJobsThatHaveItsIDAsTheirName(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		addNamesake := func(id string) {
			end := wire.EndJob{Job: wire.JobSpec{ID: id, Name: trialID}, State: wire.JobCanceled}
			b.must(b.admin.Txn(t.Context(), wire.Txn{Ops: []wire.Op{{EndJob: &end}}}))
			time.Sleep(time.Second)
		}
		f, o := b.newWaitingJob()
		addNamesake("00000001")
		b.must(b.admin.SubmitJob(t.Context(), o.Record()))
		addNamesake("ffffffff")
		f.waiter = b.dispatch(o)
		f.accept().awaitState(Running)
	})
}
