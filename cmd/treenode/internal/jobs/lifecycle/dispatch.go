package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the entry points that wait for a submitted job's claim, and offer the claim to its machine. That machine
// calls Accept. An offer that is not known to be taken is revoked before the next offer is made. The store lets either the
// takeover or the revocation succeed, but not both. So the command starts at most once.

const (
	// offerTimeout limits an offer. Including the revocation, an unused claim lasts less than 30 seconds.
	offerTimeout = 20 * time.Second
	// revokeTimeout limits one request to revoke an offer.
	revokeTimeout = 5 * time.Second
	// deliveryCheckInterval is how often a job that keeps its claim for a long delivery checks whether it still should.
	// It is longer than other jobs wait for a delivery.
	deliveryCheckInterval = 90 * time.Second
	// declinedFor is how long a job stays away from a device that another machine has declined.
	declinedFor = 30 * time.Second
)

// DispatchOptions describe a job that waits in the background for any machine of a fleet.
type DispatchOptions struct {
	order.Description

	Fleet Fleet
	// Deliver, if not nil, sends the job's files to the machine of each claim, before the offer's timeout starts.
	// If its context ends first, the delivery must continue, and another call must wait for it.
	Deliver func(context.Context, client.ClaimDetails)
	// Recorded is the result of CheckRecord. FixedToken is as in RunOptions.
	Recorded, FixedToken bool
	// RecordedIn, if not empty, is the cluster in which the caller has added the job's record. It may be set only if the
	// job has never been in the queue. Dispatch then skips the requests that find out what an earlier call has done.
	RecordedIn string
	// Prevented, if not nil, is the reason with which the job is canceled unless it has started.
	Prevented error
	// Unsettled is the latest offer of an earlier call of Dispatch, unless that call entered Waiting afterwards. The caller
	// must store each offer durably before the offer goes to a machine. Request must have that call's latest ticket.
	Unsettled *client.Offer
	// RejectedFor is how long an accepted job with a record waits for a limit to be raised again, or for its machines to
	// return to the cluster.
	RejectedFor time.Duration
}

// Dispatch waits for the job's resources, and returns nil once a machine has taken their claim over. Otherwise it
// records why the job has not started, and the context also limits the attempts to do that.
func Dispatch(ctx context.Context, c *client.Client, o DispatchOptions, events Events) error {
	r := newDispatcher(dispatching, c, o, events)
	r.Request.Details = o.Details
	if o.Recorded { // the claim gets the name when the job starts, if the name is free then
		r.Request.Name = ""
	}
	_, err := r.proceed(ctx, steps{Preparing: r.resume, Waiting: r.wait, Offering: r.offer})
	return err
}

// AttachedOptions describe a job whose user waits for it. The fields are as in DispatchOptions and RunOptions.
type AttachedOptions struct {
	order.Description

	Fleet                Fleet
	Deliver              func(context.Context, client.ClaimDetails)
	Recorded, FixedToken bool
	Outer                []string
}

// DispatchAttached is like Dispatch, but until the job starts it is treated like a job of Run. It has the same rank in the
// queue, and no record that would outlast this process.
func DispatchAttached(ctx context.Context, c *client.Client, o AttachedOptions, events Events) error {
	options := DispatchOptions{Description: o.Description, Fleet: o.Fleet, Deliver: o.Deliver, Recorded: o.Recorded, FixedToken: o.FixedToken}
	r := newDispatcher(dispatchingAttached, c, options, events)
	r.nest.Outer = o.Outer
	_, err := r.proceed(ctx, steps{Preparing: r.prepareRequest, Waiting: r.wait, Offering: r.offer})
	return err
}

func newDispatcher(role role, c *client.Client, o DispatchOptions, events Events) *runner {
	options := optionsOf(&o.Job)
	options.Request, options.Wait = o.Request, o.Wait
	options.Below, options.Details = o.Request.Question.Below, o.Details
	options.FixedToken = o.FixedToken
	r := newRunner(role, c, options, Machine{}, events)
	r.dispatch, r.record.spec = o, o.Record()
	return r
}

// Fleet is the machines on which a submitted job may start.
type Fleet interface {
	// Avoided returns at once the providers on which the job must not get a claim for now. An error means that no
	// machine is left.
	Avoided() ([]string, error)
	// Prune removes from Avoided the providers that the cluster no longer has, and reports whether there were any.
	Prune(context.Context) bool
	// Offer makes the claim's machine call Accept with the offer. It returns nil once the job has entered Running there, and a
	// *Declined if the job certainly never will. After an error, Avoided includes the machine, unless the error names devices.
	Offer(context.Context, OfferedJob, client.ClaimDetails) error
}

// OfferedJob is what a machine is told of a submitted job and of the claim that it may take over.
type OfferedJob struct {
	client.Offer
	// Until is the end with which the claim was made, if any.
	Until *time.Time `json:"Until"`
	// Job describes the job for its record. Recorded is set if the job has a record.
	Job      wire.JobSpec `json:"Job"`
	Recorded bool         `json:"Recorded"`
}

// Declined reports that a machine will not start the command of an offer.
type Declined struct {
	Reason string `json:"Reason"`
	// Devices lists the broken or busy devices, if the offer was declined because of them.
	Devices []DeclinedDevice `json:"Devices"`
	// Canceled is set if the job no longer waits, so that it can start nowhere.
	Canceled bool `json:"Canceled"`
}

// Error implements error.
func (e *Declined) Error() string { return e.Reason }

// DeclinedDevice is a device of an offer that the command cannot use.
type DeclinedDevice struct {
	Provider string `json:"Provider"`
	Name     string `json:"Name"`
	// Reason follows "NAME is ".
	Reason         string `json:"Reason"`
	UsableByOthers bool   `json:"UsableByOthers"`
}

// ErrMayHaveStarted means that the store no longer tells whether an offer was taken.
var ErrMayHaveStarted = errors.New("the job may have started, so it is not tried again")

var errRestoredWhileStarting = fmt.Errorf("the cluster was restored while it was starting; %w", ErrMayHaveStarted)

// avoidMachines keeps the next request away from the machines on which a submitted job cannot start.
func (r *runner) avoidMachines() error {
	if !r.role.dispatches() {
		return nil
	}
	avoided, err := r.dispatch.Fleet.Avoided()
	r.Request.Question.Avoid = avoided
	return err
}

// outlastRejection returns the error that ends the job after a failed request. If the queue has accepted the submitted job
// before, outlastRejection pauses and returns nil instead. The change that caused the rejection may be undone, and nobody
// would be there to submit the job again.
func (r *runner) outlastRejection(ctx context.Context, err error) error {
	q := &r.queue
	mayPass := slices.Contains([]wire.Code{wire.CodeNothingFits, wire.CodeLimitExceeded, wire.CodeProviderNotFound}, client.CodeOf(err))
	if !mayPass || r.dispatch.RejectedFor == 0 || !r.dispatch.Recorded || !q.accepted || r.remainingWait() == 0 {
		return r.noRoom(err)
	}
	if q.rejected.IsZero() {
		q.rejected = time.Now()
	}
	switch record, _, readErr := r.readRecord(ctx); {
	case record != nil && record.Ended(): // outside the queue, only the record tells of a cancellation
		return endedError(record)
	case readErr != nil, time.Since(q.rejected) >= r.dispatch.RejectedFor:
		return r.noRoom(err)
	}
	if r.events.Rejected != nil {
		r.events.Rejected(err)
	}
	wait, cancel := r.waitContext(ctx)
	defer cancel()
	sleep.For(wait, backoff(q.rejected))
	return context.Cause(ctx)
}

// fleetChanged reports whether a waiting request should be replaced, because other machines are to be avoided.
func (r *runner) fleetChanged(status wire.Waiting) bool {
	if !r.role.dispatches() || status.Cause == client.WaitingForCluster { // the request may have made a claim
		return false
	}
	avoided, err := r.dispatch.Fleet.Avoided()
	return err != nil || !slices.Equal(avoided, r.Request.Question.Avoid)
}

// offer does the work of Offering.
func (r *runner) offer(ctx context.Context) (State, error) {
	details, err := r.held.Describe(ctx, r.Below)
	for err == nil && r.dispatch.Deliver != nil && r.isStillDelivering(ctx, details) {
		if r.role == dispatching { // an attached job has no record of its own yet
			if record, _, _ := r.readRecord(ctx); record != nil && record.Ended() { // the claim does not show a cancellation
				return "", endedError(record)
			}
		}
		if r.held.Chosen().Backfill { // the claim cannot be extended, so the delivery would use up the job's time
			return Waiting, r.refuse(ctx, nil)
		}
	}
	claim, ok := r.held.Offer()
	switch {
	case isOutage(err), MayRegainAccess(err, r.FixedToken), err == nil && !ok:
		return Waiting, r.refuse(ctx, nil)
	case err != nil:
		return "", err
	}
	attempt, cancel := context.WithTimeout(ctx, offerTimeout)
	// A file server that hangs can block the offer beyond its time. The lease then frees the GPUs.
	held := r.held
	stop := context.AfterFunc(attempt, func() { held.Abandon() })
	failure := r.dispatch.Fleet.Offer(attempt, OfferedJob{claim, details.Hold.Until, r.record.spec, r.dispatch.Recorded}, details)
	stop()
	cancel()
	if failure == nil {
		r.abandon()
		return Releasing, nil
	}
	declined, certain := errors.AsType[*Declined](failure)
	if err := r.revoke(ctx, claim, certain); err != nil && !certain {
		r.abandon()
		return Releasing, unrevoked(err)
	}

	if certain && declined.Canceled {
		return "", canceledError{failure}
	}
	var devices []refusedDevice
	if certain {
		for _, d := range declined.Devices {
			devices = append(devices, refusedDevice{provider: d.Provider, name: d.Name, reason: d.Reason, usableByOthers: d.UsableByOthers, at: time.Now()})
		}
	}
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case len(devices) > 0:
	case r.remainingWait() == 0:
		return "", &Error{Code: process.CodeNoRoom, Err: failure}
	default:
		r.warn("%v; the job keeps its place", failure)
	}
	return Waiting, r.refuse(ctx, devices)
}

// endedError returns the error of a job whose record has ended before the job could start.
func endedError(record *wire.Job) error {
	return canceledError{&Error{Code: process.CodeLost, Err: errors.New(record.Reason)}}
}

// isStillDelivering calls Deliver for deliveryCheckInterval, and reports whether that was too short.
func (r *runner) isStillDelivering(ctx context.Context, details client.ClaimDetails) bool {
	attempt, cancel := context.WithTimeout(ctx, deliveryCheckInterval)
	defer cancel()
	r.dispatch.Deliver(attempt, details)
	return attempt.Err() != nil && ctx.Err() == nil
}

// revoke revokes an offer, and waits for the store's decision. It makes one attempt even if the context has ended. It
// keeps trying after Wait has run out, unless the machine has declined the offer.
func (r *runner) revoke(ctx context.Context, offer client.Offer, declined bool) error {
	for {
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), revokeTimeout)
		err := r.held.Revoke(attempt, offer)
		cancel()
		mayPass := isOutage(err) || MayRegainAccess(err, r.FixedToken)
		givesUp := declined && r.remainingWait() == 0
		if !mayPass || givesUp || !sleep.For(ctx, minBackoff) {
			return err
		}
	}
}

// unrevoked returns the result of a job whose offer could not be revoked.
func unrevoked(err error) error {
	switch client.CodeOf(err) {
	case wire.CodeConflict:
		return nil // the machine has taken the claim over, and only its response was lost
	case wire.CodeConsumerNotFound:
		return canceledError{fmt.Errorf("its claim was released while it was starting; %w", ErrMayHaveStarted)}
	case wire.CodeClusterMismatch:
		return errRestoredWhileStarting
	default:
		return fmt.Errorf("%s; %w", ErrorText(err), ErrMayHaveStarted)
	}
}

// abandon stops renewing a claim that another machine may use, and does not release it.
func (r *runner) abandon() {
	r.held.Abandon()
	r.held = nil
}
