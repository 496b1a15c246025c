package lifecycle

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file gives back a new claim whose devices the job cannot use, and watches those devices.
//
// The queue withholds a refused device from all waiting jobs, so only the job that refused it asks the
// driver about it. If the queue was not told, or other jobs could use the device, the job's
// requests avoid it instead.

const (
	// lockProbeInterval is how often a waiting job checks the locks that it found busy.
	lockProbeInterval = 100 * time.Millisecond
	// withheldProbeTime is how long a job asks the driver about a withheld GPU. It is two heartbeats at
	// the agent's default interval. By then the agent has cordoned the GPU, or the queue offers it again.
	withheldProbeTime = 2 * time.Minute
)

// errAvoidedChanged ends a waiting request so that it can be replaced: a refused device has become free, or a
// submitted job must avoid other machines.
var errAvoidedChanged error = jobid.Interruption("the providers to avoid have changed")

// refusedDevice is a device that the job has given back. Either lock or gpu is set, unless the device is on
// another machine.
type refusedDevice struct {
	provider, name string
	// reason follows "NAME is ".
	reason string
	lock   *devicelock.Device // the lock was busy
	gpu    *gpuenv.GPU        // the driver reported a problem
	at     time.Time
	// usableByOthers is set if only this job may have the problem.
	usableByOthers bool
	// refusal is set if the queue withholds the device.
	refusal *client.Refusal
}

// canceledBy returns who has canceled a job that has a claim but no record, or "". The store keeps the cancellation only on
// the claim, and so forgets it when the claim is given back.
func (r *runner) canceledBy(ctx context.Context) string {
	if r.held == nil || r.role == dispatching {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	hold, _, _ := r.client.HoldOf(ctx, r.held.Chosen().Consumer, "") // after an error, the refusal will get the same error
	return hold.CanceledBy
}

// refuse gives back the claim because of the given devices, if any. The job keeps its place in the queue. It
// returns an error, which ends the job, if somebody has released the claim or canceled the job meanwhile.
func (r *runner) refuse(ctx context.Context, devices []refusedDevice) error {
	if by := r.canceledBy(ctx); by != "" {
		return &Error{Code: process.CodeLost, Err: canceledError{errors.New(jobid.CanceledReason(by))}}
	}
	// A GPU that the driver does not list may be gone, or only hidden from this job. If the queue offers it
	// again, the agent has not confirmed the first refusal, so leave it to other jobs.
	q := &r.queue
	forAll := func(d refusedDevice) bool {
		return !d.usableByOthers || !slices.Contains(q.doubted, d.provider)
	}
	var withhold []client.RefusedDevice
	var problems []string
	for _, d := range devices {
		if problems = append(problems, d.name+" is "+d.reason); forAll(d) {
			withhold = append(withhold, client.RefusedDevice{Provider: d.provider, Reason: d.reason})
		}
	}
	var refusal client.Refusal
	var released error
	r.giveBack(func(context.Context) (err error) { // it is part of the wait, so it may take longer than a release
		attempt := ctx
		if r.Wait >= 0 {
			var cancel context.CancelFunc
			attempt, cancel = context.WithTimeout(ctx, max(r.remainingWait(), optionalTimeout))
			defer cancel()
		}
		refusal, err = r.held.Refuse(attempt, withhold)
		if client.CodeOf(err) == wire.CodeConsumerNotFound {
			released, err = err, nil
		}
		return err
	})
	if released != nil {
		return lostBeforeStart(released)
	}
	for _, d := range devices {
		if refusal.Withheld && forAll(d) {
			d.refusal = &refusal
			if d.usableByOthers {
				q.doubted = append(q.doubted, d.provider)
			}
		}
		q.refused = append(slices.DeleteFunc(q.refused, func(old refusedDevice) bool { return old.provider == d.provider }), d)
	}
	if text := strings.Join(problems, ", "); text != "" && text != q.refusedText {
		q.refusedText = text
		r.warn("%s; looking for another device", text)
	}
	// Later requests may be cancelled midway. With a fixed consumer UUID, a conflict shows that a
	// cancelled request did make a claim.
	consumer := r.kind().Mark(jobid.Consumer(r.ID, uuid.NewString()))
	r.Request.Consumers, r.Request.Ticket = []string{consumer}, refusal.Ticket
	if r.events.Refused != nil {
		r.events.Refused(refusal.Ticket)
	}
	return nil
}

// refusedDevices lists the devices of the claim that the job cannot use. A busy lock takes precedence: a
// process on a GPU usually belongs to the lock's holder, and a lock is cheaper to watch.
func (r *runner) refusedDevices(busy []devicelock.Device) (devices []refusedDevice) {
	for _, a := range r.location.details.Hold.Allocations {
		d := refusedDevice{provider: a.Provider, name: a.Name, at: time.Now()}
		if i := slices.IndexFunc(busy, func(b devicelock.Device) bool { return b.Provider == a.Provider }); i >= 0 {
			d.lock, d.reason = &busy[i], "in use by "+r.machine.Dir.Holders(a.Provider)
			if d.lock.Pooled() {
				d.reason = "short of " + d.lock.Class + ", which is " + d.reason
			}
		} else if i := slices.IndexFunc(r.rejected, func(g gpuenv.GPU) bool { return g.Provider == a.Provider }); i >= 0 {
			d.gpu, d.reason = &r.rejected[i], r.rejected[i].Problem()
			d.usableByOthers = d.gpu.UsableByOthers
		} else {
			continue
		}
		devices = append(devices, d)
	}
	return devices
}

// watchRefused removes devices from r.queue.refused as they become free. It tells the queue about a
// withheld one, and calls retry for any other. The caller must not use r.queue.refused until it has
// called stop.
func (r *runner) watchRefused(ctx context.Context, retry func()) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		q, checked := &r.queue, time.Now()
		for len(q.refused) > 0 && sleep.For(ctx, lockProbeInterval) {
			free := r.freeLocks()
			if newest := q.refused[len(q.refused)-1]; time.Since(checked) >= backoff(newest.at) {
				free, checked = append(free, r.freeGPUs(ctx)...), time.Now()
			}
			q.refused = slices.DeleteFunc(q.refused, func(d refusedDevice) bool {
				switch {
				case !slices.Contains(free, d.provider):
					return d.refusal != nil && d.gpu != nil && time.Since(d.at) > withheldProbeTime
				case d.refusal == nil:
					retry()
				default:
					attempt, cancel := context.WithTimeout(ctx, optionalTimeout)
					defer cancel()
					_ = d.refusal.Withdraw(attempt, d.provider) // the refusal lapses by itself
				}
				return true
			})
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// freeLocks returns the refused providers whose locks are no longer busy. After an error a lock counts as
// free, so that the next claim meets the error and reports it. A device on another machine cannot be watched,
// and counts as free after a while.
func (r *runner) freeLocks() (free []string) {
	for _, d := range r.queue.refused {
		lapsed := r.role.dispatches() && time.Since(d.at) > declinedFor
		if lapsed || (d.lock != nil && !isBusy(r.machine.Dir, *d.lock)) {
			free = append(free, d.provider)
		}
	}
	return free
}

// freeGPUs returns the refused providers for which the driver no longer reports a problem.
func (r *runner) freeGPUs(ctx context.Context) (free []string) {
	var gpus []gpuenv.GPU
	for _, d := range r.queue.refused {
		if d.gpu != nil {
			gpus = append(gpus, *d.gpu)
		}
	}
	if len(gpus) == 0 {
		return nil
	}
	gpus, err := r.machine.Driver.Check(ctx, gpus)
	for _, g := range gpus {
		if err == nil && g.Problem() == "" {
			free = append(free, g.Provider)
		}
	}
	return free
}
