package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/machine"
)

const (
	// lostGraceDivisor gives the part of a lease that a job has to exit once the claim is lost:
	// half of what is left then.
	lostGraceDivisor = 12
	// releaseTimeout limits the attempt to release the claim. After that, the lease ends it.
	releaseTimeout = 10 * time.Second
)

var errLost = errors.New("the claim was lost before the command began")

// jobClaim is the claim and the device locks of one job.
type jobClaim struct {
	session *session
	flags   claimFlags
	held    *client.Held
	locks   *machine.Locks
	env     []string
	expired chan struct{}
	timer   *time.Timer
}

// acquire waits for room, claims it and takes the locks. It holds nothing if it fails. The
// context limits only the wait: the claim lasts until Release.
func (s *session) acquire(ctx context.Context, o claimFlags) (*jobClaim, error) {
	if !s.cmd.Flags().Changed("wait") {
		o.wait = -1
	}
	request, err := s.claimOfRun(&o)
	if err != nil {
		return nil, err
	}
	held, err := s.hold(ctx, o, request)
	if err != nil {
		return nil, err
	}
	c := &jobClaim{session: s, flags: o, held: held, locks: &machine.Locks{}, expired: make(chan struct{})}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-held.Lost():
			cancel(errLost)
		case <-ctx.Done():
		}
	}()
	env, locks, err := s.prepare(ctx, o, held)
	if err != nil {
		if errors.Is(context.Cause(ctx), errLost) {
			err = &codeError{exitLost, errLost}
		}
		c.Release()
		return nil, err
	}
	c.env, c.locks = env, locks
	return c, nil
}

// Env returns the command's whole environment.
func (c *jobClaim) Env() []string { return c.env }

// LockDescriptors returns the descriptors of the device locks. The command inherits them.
func (c *jobClaim) LockDescriptors() []int { return c.locks.Descriptors() }

// Started records that the command has started: --for counts from now.
func (c *jobClaim) Started() {
	if c.flags.most > 0 {
		c.timer = time.AfterFunc(c.flags.most, func() { close(c.expired) })
	}
}

// Lost is closed when the job must stop because it no longer has its claim.
func (c *jobClaim) Lost() <-chan struct{} { return c.held.Lost() }

// LostReason describes why Lost was closed.
func (c *jobClaim) LostReason() string {
	err := c.held.Err()
	var failed *client.Error
	if errors.As(err, &failed) {
		return strings.TrimPrefix(failed.Error(), "treenode: ")
	}
	return err.Error()
}

// LostGrace returns the longest time between SIGTERM and SIGKILL once the claim is lost.
func (c *jobClaim) LostGrace() time.Duration { return c.flags.lease / lostGraceDivisor }

// Expired is closed when the job's time is over. The claim lasts until Release all the same.
func (c *jobClaim) Expired() <-chan struct{} { return c.expired }

// ExpiredReason describes why Expired was closed.
func (c *jobClaim) ExpiredReason() string { return fmt.Sprintf("its %v are over", c.flags.most) }

// Release unlocks the devices and releases the claim. Call it only after the job's last process
// has exited. If the store does not respond, the lease ends the claim.
func (c *jobClaim) Release() {
	if c.timer != nil {
		c.timer.Stop()
	}
	c.locks.Close()
	ctx, cancel := context.WithTimeout(context.Background(), min(c.flags.lease, releaseTimeout))
	defer cancel()
	if err := c.held.Release(ctx); err != nil {
		c.session.say("the store does not answer: it releases the claim in %v", c.flags.lease)
	}
}
