package runcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/gpuenv"
	"github.com/treenode/treenode/transport/wire"
)

// This file acquires a job's claim and device locks.

const (
	// lockTimeout is how long a job keeps a new claim while one of its locks is busy. It is short,
	// because it only has to cover another job's brief check of the lock.
	lockTimeout = 200 * time.Millisecond
	// lockProbeInterval is how often a waiting job checks the locks that it found busy.
	lockProbeInterval = 100 * time.Millisecond
)

var (
	errLost       = errors.New("the claim was lost before the command started")
	errDeviceFree = errors.New("an excluded device has become free")
)

// acquire waits for free resources, claims them and takes the locks. It holds nothing if it fails.
// The context limits only the wait: the claim lasts until Release.
func acquire(ctx context.Context, s *remote.Session, o claimFlags) (*jobClaim, error) {
	fromHostFile := o.query.Below == "" && !o.anywhere
	err := o.resolve(s.Cmd)
	if errors.Is(err, errNoHost) {
		if o.query.Below = simulatedHost(ctx, s, &o); o.query.Below != "" {
			err = o.resolve(s.Cmd)
		}
	}
	if err != nil {
		return nil, err
	}
	c := &jobClaim{session: s, flags: o, locks: &devicelock.Locks{}, driver: newDriver()}
	claim := c.claimNew
	if o.existing != "" {
		claim = c.useExisting
	}
	if err := claim(ctx); err != nil {
		c.Release()
		// This machine's agent belongs to another cluster, and this one may be an example.
		if fromHostFile && client.CodeOf(err) == wire.CodeProviderNotFound {
			o.query.Below = ""
			if o.query.Below = simulatedHost(ctx, s, &o); o.query.Below != "" {
				return acquire(ctx, s, o)
			}
		}
		return nil, err
	}
	c.held.SetFenced(c.location.fenced())
	if o.existing == "" && o.maxDuration > 0 {
		// On failure, the time limit still applies locally, and the client retries the write.
		_ = c.held.SetEnd(ctx, o.maxDuration)
	}
	select {
	case <-c.held.Lost():
		err := &cmdutil.CodeError{Code: ExitLost, Err: fmt.Errorf("%w: %s", errLost, c.LostReason())}
		c.Release()
		return nil, err
	default:
	}
	c.warnAtStart()
	c.warnOfLongestDuration()
	if o.existing != "" {
		c.showOnClaim(c.location.details.Hold)
	}
	c.warnIfSimulated()
	warn(s, "got %s", strings.Join(allocationNames(c.held.Chosen().Allocations), " "))
	return c, nil
}

// claimNew makes a leased claim and takes its locks.
//
// A busy lock means that a process uses a device that the store sees as free: usually a job
// whose lease ran out during an outage. That job must be able to claim the device again, so
// claimNew never keeps a claim while it waits for a lock. It releases the claim and asks again,
// for other devices, until the lock is free. It does the same for a GPU that is broken, or that a
// process uses without a claim.
func (c *jobClaim) claimNew(ctx context.Context) error {
	request, err := c.flags.request()
	if err != nil {
		return err
	}
	if err := c.session.ResolveTermsIn(ctx, &request); err != nil {
		return err
	}
	if err := c.checkDuration(ctx, request); err != nil {
		return err
	}
	w := &capacityWait{job: c, request: request}
	if c.flags.wait != 0 {
		outer := outerClaims(ctx, c.session)
		if err := c.checkNestedWait(ctx, request, outer); err != nil {
			return err
		}
		w.nested = slices.ContainsFunc(outer, isDevice)
	}
	for {
		if c.held, err = w.hold(ctx); err != nil {
			return err
		}
		if err := c.locate(ctx, c.held.Chosen().Consumer); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, lockTimeout)
		busy, err := c.locks.Lock(attempt)
		cancel()
		if err != nil || len(busy)+len(c.rejected) == 0 {
			return err
		}
		c.Release()
		c.held = nil
		w.exclude(busy)
	}
}

// useExisting takes the locks of the claim that --claim names.
func (c *jobClaim) useExisting(ctx context.Context) error {
	name := c.flags.existing
	if err := c.locate(ctx, name); err != nil {
		return err
	}
	details := c.location.details
	switch {
	case len(details.Machines) == 0: // an old node, which could not report a lost claim either
		return errors.New("the cluster runs a version without \"run --claim\": upgrade it first")
	case details.OtherUser:
		return fmt.Errorf("the claim %s belongs to user %s, not to you", name, details.Hold.User)
	case details.Hold.LeaseSeconds != 0:
		return fmt.Errorf("the claim %s belongs to a running job, and ends with it. Make one with \"treenode claim new\"", name)
	}
	c.held = c.session.WatchClaim(details, client.HoldOptions{Persistent: true, Unconfirmed: c.reportUnconfirmed})

	attempt, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	busy, err := c.locks.Lock(attempt)
	if err != nil || len(busy) == 0 {
		return err
	}
	if err := c.checkNestedLock(ctx, busy); err != nil {
		return err
	}
	warn(c.session, "%s; waiting", c.location.describeBusy(busy))
	wait, cancel := c.flags.waitContext(ctx)
	defer cancel()
	go func() {
		select {
		case <-c.held.Lost():
		case <-c.held.Expired():
		case <-wait.Done():
		}
		cancel()
	}()
	switch busy, err = c.locks.Lock(wait); {
	case err != nil || len(busy) == 0:
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case c.flags.remainingWait() == 0:
		return &cmdutil.CodeError{Code: ExitNoRoom, Err: errors.New(c.location.describeBusy(busy))}
	}
	return &cmdutil.CodeError{Code: ExitLost, Err: errLost}
}

// capacityWait is the state of a job's wait for resources. It outlives the claims that the job
// releases because of busy locks.
type capacityWait struct {
	job     *jobClaim
	request wire.FindClaim
	// nested is set if an enclosing job holds a device.
	nested bool
	// locked and rejected are the devices to avoid: those that were allocated although their locks are
	// busy, and the GPUs that failed the driver's check. excludedText describes the latest addition.
	locked       []devicelock.Device
	rejected     []gpuenv.GPU
	excludedText string
	lastText     string
	suggested    bool
}

// exclude leaves devices out of the next requests, until they are free.
func (w *capacityWait) exclude(busy []devicelock.Device) {
	// Prefer busy locks as the cause: a process on a rejected GPU usually belongs to the lock's
	// holder.
	if len(busy) > 0 {
		w.locked, w.excludedText = append(w.locked, busy...), w.job.location.describeBusy(busy)
	} else {
		w.rejected, w.excludedText = append(w.rejected, w.job.rejected...), describeProblems(w.job.rejected)
	}
	warn(w.job.session, "%s; looking for another device", w.excludedText)
	// Later requests may be cancelled midway. With a fixed consumer UUID, a conflict shows that a
	// cancelled request did make a claim.
	w.request.Consumers = []string{uuid.NewString()}
	w.request.Ticket = "" // the ticket is used up
}

// hold waits for free resources and claims them.
func (w *capacityWait) hold(ctx context.Context) (*client.Held, error) {
	s := w.job.session
	for {
		var err error
		if len(w.locked) > 0 {
			if w.locked, err = devicelock.Dir(w.job.flags.dir).Busy(w.locked); err != nil {
				return nil, err
			}
		}
		held, retry, err := w.holdAvoiding(ctx)
		switch rejection, _ := errors.AsType[*client.Error](err); {
		case err == nil:
			return held, nil
		case ctx.Err() != nil:
			return nil, s.ExplainError(err)
		case retry:
		case rejectsUsableOnly(w.request.Question, rejection):
			w.request.Question.GPUs = nil
		case client.CodeOf(err) == wire.CodeConflict && len(w.request.Consumers) > 0:
			// An earlier, cancelled request made the claim after all. Release it.
			if _, err := s.Release(ctx, w.request.Consumers...); err != nil {
				return nil, s.ExplainError(err)
			}
		default:
			return nil, w.explain(ctx, err)
		}
	}
}

// holdAvoiding requests a claim that avoids the excluded devices. It gives up, and asks for a
// retry, as soon as one of them is free.
func (w *capacityWait) holdAvoiding(ctx context.Context) (_ *client.Held, retry bool, _ error) {
	o, request := &w.job.flags, w.request
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, device := range w.locked {
		request.Question.Avoid = append(request.Question.Avoid, device.Provider)
	}
	for _, g := range w.rejected {
		request.Question.Avoid = append(request.Question.Avoid, g.Provider)
	}
	unusable := slices.ContainsFunc(w.rejected, func(g gpuenv.GPU) bool { return g.Unusable != "" })
	defer w.watchRejected(ctx, func() { cancel(errDeviceFree) })()
	if len(w.locked) > 0 {
		go cancelWhenUnlocked(ctx, cancel, devicelock.Dir(o.dir), w.locked)
	}
	var (
		bypassed  *client.Held
		bypassErr error
	)
	options := client.HoldOptions{Lease: o.lease, Wait: o.remainingWait(), Persistent: true, Unconfirmed: w.job.reportUnconfirmed}
	waiting := options
	waiting.Waiting = func(status wire.Waiting) {
		// With these causes, no earlier request can still make a claim.
		if w.nested && (status.Cause == wire.WaitingForRoom || status.Cause == wire.WaitingForLimit) {
			if bypassed, bypassErr = w.bypassQueue(ctx, request, options); bypassed != nil || bypassErr != nil {
				cancel(nil)
				return
			}
		}
		w.progress(ctx, status)
	}
	held, err := w.job.session.Hold(ctx, request, waiting)
	if bypassed != nil || bypassErr != nil {
		held, err = bypassed, bypassErr
	}
	if len(request.Question.Avoid) > len(w.request.Question.Avoid) && client.CodeOf(err) == wire.CodeInvalid {
		// A member of the cluster is too old to avoid providers, so wait for the locks here.
		if unusable { // waiting would not help
			return nil, false, &cmdutil.CodeError{Code: ExitNoRoom, Err: fmt.Errorf("%s. The cluster can choose another GPU once all its members are upgraded", w.excludedText)}
		}
		wait, stop := o.waitContext(ctx)
		defer stop()
		<-wait.Done()
		err = &cmdutil.CodeError{Code: ExitNoRoom, Err: errors.New(w.excludedText)}
	}
	return held, errors.Is(context.Cause(ctx), errDeviceFree), err
}

func cancelWhenUnlocked(ctx context.Context, cancel context.CancelCauseFunc, dir devicelock.Dir, locked []devicelock.Device) {
	ticker := time.NewTicker(lockProbeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		// After an error, the retry probes again and reports it.
		if busy, err := dir.Busy(locked); err != nil || len(busy) < len(locked) {
			cancel(errDeviceFree)
			return
		}
	}
}

// progress reports what the job waits for.
func (w *capacityWait) progress(ctx context.Context, status wire.Waiting) {
	if status.Ticket != "" {
		w.request.Ticket = status.Ticket // a retry keeps the place in the queue
	}
	if text := search.WaitingText(status); text != w.lastText {
		w.lastText = text
		warn(w.job.session, "%s", text)
	}
	if status.Cause == wire.WaitingForRoom {
		w.suggestMachines(ctx)
	}
}

// explain converts a claim error to the error and exit code of "treenode run".
func (w *capacityWait) explain(ctx context.Context, err error) error {
	s := w.job.session
	rejection, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case rejection.Code != wire.CodeNothingFits && rejection.Code != wire.CodeLimitExceeded:
		return s.ExplainError(err)
	case rejection.Code == wire.CodeNothingFits && len(w.locked)+len(w.rejected) > 0:
		err = fmt.Errorf("%s, and nothing else is free", w.excludedText)
	default:
		if rejection.Explanation != nil && s.Format == "table" {
			if err := search.PrintExplanation(s.Cmd.ErrOrStderr(), *rejection.Explanation, search.PlaceNoun(w.request.Question)); err != nil {
				return err
			}
		}
		err = s.ExplainError(err)
	}
	if rejection.Code == wire.CodeNothingFits {
		w.suggestMachines(ctx)
	}
	return &cmdutil.CodeError{Code: ExitNoRoom, Err: err}
}

// suggestMachines prints, once, other machines that have enough free.
func (w *capacityWait) suggestMachines(ctx context.Context) {
	if w.suggested || w.job.flags.anywhere || w.job.session.Format != "table" {
		return
	}
	w.suggested = true
	if names := machinesWithCapacity(ctx, w.job.session, w.request.Question); len(names) > 0 {
		warn(w.job.session, "other machines have room now: %s", strings.Join(names, ", "))
	}
}

func allocationNames(allocations []wire.ChosenAllocation) []string {
	names := make([]string, len(allocations))
	for i, a := range allocations {
		names[i] = a.Name
	}
	return names
}

// jobEnvironment adds the variables that describe a claim to env.
func jobEnvironment(env []string, claim wire.Chosen) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return name == cmdutil.ProvidersVariable || name == cmdutil.ConsumerVariable || name == cmdutil.FenceVariable || name == cmdutil.OuterVariable
	})
	if outer := outerConsumers(); len(outer) > 0 {
		env = append(env, cmdutil.OuterVariable+"="+strings.Join(outer, ","))
	}
	return append(env, cmdutil.ProvidersVariable+"="+strings.Join(allocationNames(claim.Allocations), ","),
		cmdutil.ConsumerVariable+"="+claim.Consumer, fmt.Sprintf("%s=%d", cmdutil.FenceVariable, claim.Fence))
}
