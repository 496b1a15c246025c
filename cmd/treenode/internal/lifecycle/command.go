package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// This file starts the command, and decides when to stop it.

// A job that has lost its claim gets lease/lostGraceDivisor to exit. That is half of the time for
// which the lease is still valid.
const lostGraceDivisor = 12

// command is a call of Processes.Run.
type command struct {
	began   time.Time
	started chan struct{}
	stops   chan job.Stop // has room for a stop of each cause
	lost    bool          // the stop for a lost claim has been sent
	warned  bool          // of a grace period that does not fit
	done    chan struct{} // closed once result and err are set
	result  job.Result
	err     error

	mayOverrun bool // see runner.mayOverrun
}

// run does the work of Running.
func (r *runner) run(ctx context.Context) (State, error) {
	if err := r.confirm(ctx); err != nil {
		return "", err
	}
	r.markJob()
	c := r.start()
	plan := time.NewTicker(graceInterval)
	defer plan.Stop()
	var timeUp <-chan time.Time
	for started := c.started; ; {
		select {
		case <-started:
			// The store does not know the time limit of a job on an existing claim.
			if started = nil; r.Claim != "" && r.For > 0 {
				timeUp = time.After(r.For)
			}
			continue
		case <-plan.C:
			r.planGrace()
			continue
		case <-c.done:
			return r.finish()
		case <-r.held.Lost():
			c.lost = true
			c.stops <- r.lostStop()
		case <-r.held.Expired():
			c.stops <- r.expiredStop()
		case <-timeUp:
			c.stops <- r.expiredStop()
		}
		return Stopping, nil
	}
}

// stop does the work of Stopping. The loss of the claim shortens a grace period that is under way.
func (r *runner) stop() (State, error) {
	if !r.command.lost {
		select {
		case <-r.command.done:
		case <-r.held.Lost():
			r.command.stops <- r.lostStop()
		}
	}
	return r.finish()
}

// finish waits for the job's last process.
func (r *runner) finish() (State, error) {
	<-r.command.done
	r.result = r.command.result
	return Releasing, r.command.err
}

// confirm completes the claim for the command, and returns an error if it is lost already.
func (r *runner) confirm(ctx context.Context) error {
	r.held.SetFenced(r.location.fenced())
	if err := r.held.Err(); err != nil {
		return &Error{Code: job.CodeLost, Err: fmt.Errorf("%w: %s", errLost, ErrorText(err))}
	}
	if r.Claim != "" {
		r.showOnClaim(r.location.details.Hold)
	}
	r.warnOfOtherProcesses()
	if r.events.Acquired != nil {
		r.events.Acquired(Grant{
			Chosen: r.held.Chosen(), Details: r.location.details, Host: r.host,
			RemoteGPUs: r.location.remoteGPUs(), Unprotected: r.location.unprotected, At: r.machine.Clock.Now(),
		})
	}
	return nil
}

func (r *runner) start() *command {
	c := &command{began: time.Now(), started: make(chan struct{}), stops: make(chan job.Stop, 2), done: make(chan struct{})}
	c.mayOverrun = r.mayOverrun()
	control := job.Control{OrphanGrace: r.lostGrace(), Started: func() { close(c.started) }, Stops: c.stops}
	if r.locks != nil {
		control.Locks = r.locks.Descriptors()
	}
	what := job.Command{Args: r.Args, Env: jobEnvironment(r.env, r.held.Chosen(), r.Outer), Grace: r.Grace}
	go func() {
		defer close(c.done)
		c.result, c.err = r.machine.Processes.Run(what, control)
	}()
	r.command = c
	return c
}

// lostGrace returns the time between SIGTERM and SIGKILL once the claim is lost.
func (r *runner) lostGrace() time.Duration { return min(r.Grace, r.Lease/lostGraceDivisor) }

func (r *runner) lostStop() job.Stop {
	reason := treeview.Printable(ErrorText(r.held.Err())) // it can quote other users
	return job.Stop{Result: job.Result{Cause: job.Lost, Code: job.CodeLost}, Reason: reason, Grace: r.lostGrace()}
}

func (r *runner) expiredStop() job.Stop {
	return job.Stop{Result: job.Result{Cause: job.Expired, Code: job.CodeExpired}, Reason: "time limit reached", Grace: r.expiredGrace()}
}

// AllocationNames returns the names of the allocations' providers.
func AllocationNames(allocations []wire.ChosenAllocation) []string {
	names := make([]string, len(allocations))
	for i, a := range allocations {
		names[i] = a.Name
	}
	return names
}

// jobEnvironment adds the variables that describe a claim to env.
func jobEnvironment(env []string, claim wire.Chosen, outer []string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return name == job.ProvidersVariable || name == job.ConsumerVariable || name == job.FenceVariable || name == job.OuterVariable
	})
	if len(outer) > 0 {
		env = append(env, job.OuterVariable+"="+strings.Join(outer, ","))
	}
	return append(env, job.ProvidersVariable+"="+strings.Join(AllocationNames(claim.Allocations), ","),
		job.ConsumerVariable+"="+claim.Consumer, fmt.Sprintf("%s=%d", job.FenceVariable, claim.Fence))
}
