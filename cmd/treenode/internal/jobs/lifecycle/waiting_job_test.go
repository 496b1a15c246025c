package lifecycle

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/transport/wire"
)

// newWaitingJob returns a job that has a record, and the options with which to dispatch it.
func (b *box) newWaitingJob() (*choosyFleet, DispatchOptions) {
	f := new(choosyFleet)
	f.testSubmission = &testSubmission{box: b, id: trialID, offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
	o := dispatchOptions(f.id, f)
	o.Recorded = true
	return f, o
}

// rejectClaims makes the store reject every request for a claim.
func (b *box) rejectClaims(code wire.Code) {
	b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/claims" {
			clienttest.Refuse(code)(store, w, r)
		} else {
			store.ServeHTTP(w, r)
		}
	})
}

func TestSubmittedJobOutlastsEachRejectionThatIsUndone(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		other := b.start(nil).awaitState(Running)
		f, o := b.newWaitingJob()
		o.RejectedFor = 2 * minBackoff
		f.waiter = b.dispatch(o)
		for _, code := range []wire.Code{wire.CodeLimitExceeded, wire.CodeNothingFits, wire.CodeProviderNotFound} {
			b.rejectClaims(code)
			time.Sleep(o.RejectedFor - time.Second)
			b.store.Always(nil)
			time.Sleep(minBackoff) // the job returns to the queue
		}
		close(other.exit)
		f.accept().awaitState(Running)
	})
}

func TestRejectedJobEndsOnTime(t *testing.T) {
	const rejectedFor = 5 * minBackoff
	for name, c := range map[string]struct {
		before func(*DispatchOptions)
		during func(*box)
		after  time.Duration
		code   int
	}{
		"rejection lasts": {after: rejectedFor, code: process.CodeNoRoom},
		"wait is over":    {before: func(o *DispatchOptions) { o.Wait = 3 * time.Second }, after: 3 * time.Second, code: process.CodeNoRoom},
		"no record":       {before: func(o *DispatchOptions) { o.Recorded = false }, code: process.CodeNoRoom},
		"canceled":        {during: func(b *box) { b.cancelJob(trialID) }, after: minBackoff, code: process.CodeLost},
		"other error":     {during: func(b *box) { b.rejectClaims(wire.CodeForbidden) }, after: minBackoff, code: process.CodeFailed},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				f, o := b.newWaitingJob()
				o.RejectedFor = rejectedFor
				if c.before != nil {
					c.before(&o)
				}
				b.rejectClaims(wire.CodeLimitExceeded)
				began := time.Now()
				f.waiter = b.dispatch(o)
				if c.during != nil {
					c.during(b)
				}
				f.waiter.wantEnd(c.code)
				if got := time.Since(began).Round(time.Second); got != c.after {
					t.Errorf("the job has ended after %v, want %v", got, c.after)
				}
			})
		})
	}
}

func TestJobStaysAwayFromEachDeclinedGPUForAWhile(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.addSecondGPU(hostUUID)
		b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			store.ServeHTTP(w, r)
			if r.URL.Path == "/v1/claims" {
				time.Sleep(time.Second / 2) // so that the wait takes fewer requests
			}
		})
		f, o := b.newWaitingJob()
		f.waiter = b.dispatch(o)
		began := time.Now()
		var offered []string
		for _, want := range []time.Duration{0, 0, declinedFor} {
			f.awaitNextOffer()
			provider := (<-f.offers).Chosen.Allocations[0].Provider
			offered = append(offered, provider)
			if got := time.Since(began); got < want || got > want+3*time.Second {
				t.Errorf("got offer %d after %v, want it soon after %v", len(offered), got, want)
			}
			f.replies <- &Declined{Devices: []DeclinedDevice{{Provider: provider, Reason: "in use"}}}
		}
		if offered[0] == offered[1] {
			t.Errorf("got offers of %q, want the other GPU after the first was declined", offered)
		}
		f.waiter.cancel()
	})
}

func TestOnlyAnInterruptedPartIsContinued(t *testing.T) {
	terminate := func(j *testJob) {
		j.signaled = true
		j.exitWith(3)
	}
	for name, c := range map[string]struct {
		// ends has a function for each part that must start.
		ends  []func(*testJob)
		state string
		code  int64
	}{
		"all parts are used": {[]func(*testJob){terminate, func(*testJob) {}, terminate}, wire.JobFailed, 3},
		"second part fails":  {[]func(*testJob){terminate, func(j *testJob) { j.exitWith(4) }}, wire.JobFailed, 4},
		"first part is done": {[]func(*testJob){func(j *testJob) { j.exitWith(0) }}, wire.JobDone, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				f, o := b.newWaitingJob()
				o.Requeue = 2
				o.Job.For, o.Job.Grace = 2*time.Second, time.Second
				for i, end := range c.ends {
					o.Job.Part = i + 1
					f.waiter = b.dispatch(o)
					f.awaitNextOffer()
					accepted := AcceptOptions{Job: o.Job, Offer: <-f.offers, Args: []string{"train"}}
					j := b.call(func(ctx context.Context, c *client.Client, m Machine, events Events) (process.Result, error) {
						return Accept(ctx, c, accepted, m, events)
					}).awaitState(Running)
					f.replies <- nil
					f.wantNoOffer(nil)
					if want := fmt.Sprint(process.PartVariable, "=", o.Job.Part); !slices.Contains(j.env, want) {
						t.Errorf("got the variables %q, want %s among them", j.env, want)
					}
					end(j)
					j.awaitState(Done)

					f.waiter = b.dispatch(o) // a new waiter has only the order of the part that has ended
					f.wantNoOffer(nil)
				}
				b.wantRecord(f.id, c.state, c.code)
				b.wantClaims(0)
			})
		})
	}
}
