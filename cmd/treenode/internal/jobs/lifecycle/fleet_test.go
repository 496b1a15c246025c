package lifecycle

import (
	"errors"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// choosyFleet is a testSubmission that avoids providers. box.mu guards avoided and err.
type choosyFleet struct {
	orphan
	avoided []string
	err     error
}

func (f *choosyFleet) Avoided() (avoided []string, err error) {
	f.box.set(func() { avoided, err = f.avoided, f.err })
	return avoided, err
}

// simulateFleet runs a test for a waiter and for an attached job. The test starts the job with dispatch.
func simulateFleet(t *testing.T, test func(b *box, f *choosyFleet, dispatch func())) {
	t.Helper()
	for _, r := range []role{dispatching, dispatchingAttached} {
		t.Run(roleNames[r], func(t *testing.T) {
			simulate(t, func(_ *testing.T, b *box) {
				f := new(choosyFleet)
				f.testSubmission = &testSubmission{box: b, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
				options := dispatchOptions(f.id, f)
				options.Recorded = true
				test(b, f, func() { f.waiter = b.dispatchAs(r, options) })
			})
		})
	}
}

// wantOfferOf waits for the next offer, and checks its GPU.
func (f *choosyFleet) wantOfferOf(provider string) {
	f.box.t.Helper()
	f.awaitNextOffer()
	f.offer = <-f.offers
	if got := f.offer.Chosen.Allocations[0].Provider; got != provider {
		f.box.t.Errorf("got an offer of %s, want %s", got, provider)
	}
}

func TestOffersFollowTheFleet(t *testing.T) {
	simulateFleet(t, func(b *box, f *choosyFleet, dispatch func()) {
		b.addSecondGPU(hostUUID)
		b.start(func(s *runArgs) { s.Request.Question.Avoid = []string{gpuUUID} }).awaitState(Running)
		f.avoided = []string{gpuUUID}
		dispatch()
		f.waiter.awaitState(Waiting)
		b.set(func() { f.avoided = nil })
		f.wantOfferOf(gpuUUID)

		log := b.acceptRefusals()
		f.replies <- errNoReply
		f.wantOfferOf(gpuUUID)
		if got := log.lastClaim.Ticket; got != refusalTicket {
			b.t.Errorf("got the ticket %q after a failed offer, want %s", got, refusalTicket)
		}

		errNoMachine := errors.New("no machine is left")
		b.set(func() { f.err = errNoMachine })
		f.replies <- errNoReply
		f.wantNoOffer(errNoMachine)
		b.wantRecord(f.id, wire.JobFailed, process.CodeFailed)
		b.wantClaims(1)
	})
}

func TestJobThatItsMachineFindsCanceledIsNotOfferedAgain(t *testing.T) {
	simulateFleet(t, func(b *box, f *choosyFleet, dispatch func()) {
		dispatch()
		f.wantOfferOf(gpuUUID)
		f.replies <- &Declined{Canceled: true}
		f.wantNoOffer(errCanceled)
		b.wantRecord(f.id, wire.JobCanceled, process.CodeLost)
		b.wantClaims(0)
	})
}

func TestInterruptedOfferIsRevokedUnlessItWasTaken(t *testing.T) {
	for _, taken := range []bool{false, true} {
		simulateFleet(t, func(b *box, f *choosyFleet, dispatch func()) {
			b.noLocks = true // so that only the store keeps the offer from starting twice
			dispatch()
			f.wantOfferOf(gpuUUID)
			if taken {
				f.deliver().awaitState(Running)
			}
			f.waiter.cancel()
			<-f.waiter.awaitState(Done).done
			f.deliver().wantNoStart()
			if taken {
				f.wantNoOffer(nil)
				b.wantRecord(f.id, wire.JobRunning, -1)
			} else {
				b.wantClaims(0)
			}
		})
	}
}

func TestPreventedJobIsCanceled(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		o := b.orphan(true)
		options := dispatchOptions(o.id, o)
		options.Recorded, options.RecordedIn = true, o.offer.Cluster
		options.Prevented = errors.New("its predecessor has failed")
		o.waiter = b.dispatch(options)
		o.wantNoOffer(options.Prevented)
		b.wantRecord(o.id, wire.JobCanceled, process.CodeLost)
	})
}

// The job may be running, and then records its own outcome.
func TestRunningJobKeepsItsRecordIfItsOfferCannotBeRevoked(t *testing.T) {
	simulateFleet(t, func(b *box, f *choosyFleet, dispatch func()) {
		dispatch()
		f.wantOfferOf(gpuUUID)
		f.deliver().awaitState(Running)
		b.store.Next(clienttest.Refuse(wire.CodeForbidden))
		f.replies <- errNoReply
		f.wantNoOffer(ErrMayHaveStarted)
		b.wantRecord(f.id, wire.JobRunning, -1)
	})
}
