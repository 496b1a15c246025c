package runcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/gpuenv"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// A job that has lost its claim gets lease/lostGraceDivisor to exit. That is half of the time for
	// which the lease is still valid.
	lostGraceDivisor = 12
	// releaseTimeout limits the attempt to release the claim. After that, the lease ends it.
	releaseTimeout = 10 * time.Second
	// assumedJobLength is the length assumed for a job without --for, when warning about token
	// expiry.
	assumedJobLength = 7 * 24 * time.Hour
)

// jobClaim is the claim and the device locks of one job.
type jobClaim struct {
	session  *remote.Session
	flags    claimFlags
	held     *client.Held
	location claimLocation
	locks    *devicelock.Locks
	env      []string
	driver   *gpuenv.Driver
	// rejected are the GPUs of a new claim that the command must not start on.
	rejected []gpuenv.GPU
	// expired replaces held.Expired if --for limits a job on an existing claim.
	expired chan struct{}
	// idleDetails are the details to restore on an existing claim when the job ends; see showOnClaim.
	idleDetails *wire.ConsumerDetails
}

// Env returns the command's whole environment.
func (c *jobClaim) Env() []string { return jobEnvironment(c.env, c.held.Chosen()) }

// LockDescriptors returns the descriptors of the device locks. The command inherits them.
func (c *jobClaim) LockDescriptors() []int { return c.locks.Descriptors() }

// Started records that the command has started. Call it before Expired.
func (c *jobClaim) Started() {
	if c.flags.existing == "" || c.flags.maxDuration <= 0 {
		return
	}
	c.expired = make(chan struct{})
	go func() {
		select {
		case <-time.After(c.flags.maxDuration):
		case <-c.held.Expired():
		case <-c.held.Lost():
			return
		}
		close(c.expired)
	}()
}

// Lost is closed when the job must stop because it no longer has its claim.
func (c *jobClaim) Lost() <-chan struct{} { return c.held.Lost() }

// LostReason describes why Lost was closed.
func (c *jobClaim) LostReason() string { return errorText(c.held.Err()) }

// errorText formats an error of the client for use inside a message.
func errorText(err error) string {
	text := strings.TrimPrefix(fmt.Sprint(err), "treenode: ")
	return strings.TrimPrefix(text, fmt.Sprintf("%s (%s): ", client.CodeOf(err), client.KindOf(err)))
}

// LostGrace returns the longest time between SIGTERM and SIGKILL once the claim is lost.
func (c *jobClaim) LostGrace() time.Duration { return c.flags.lease / lostGraceDivisor }

// Expired is closed when the job reaches its time limit. A leased claim still lasts until Release.
func (c *jobClaim) Expired() <-chan struct{} {
	if c.expired != nil {
		return c.expired
	}
	return c.held.Expired()
}

// ExpiredReason describes why Expired was closed.
func (c *jobClaim) ExpiredReason() string { return "time limit reached" }

// Release unlocks the devices and releases the claim, unless --claim named it. Call it only after
// the job's last process has exited. If the store does not respond, the lease ends the claim.
func (c *jobClaim) Release() {
	c.locks.Unlock()
	c.locks.Close()
	if c.held == nil {
		return
	}
	c.hideFromClaim()
	ctx, cancel := context.WithTimeout(context.Background(), min(c.flags.lease, releaseTimeout))
	defer cancel()
	switch err := c.held.Release(ctx); {
	case err == nil:
	case client.IsRejected(err):
		warn(c.session, "the claim was not released: %s", errorText(err))
	default:
		warn(c.session, "the cluster is not responding: it releases the claim in %v", c.flags.lease)
	}
}

// warnAtStart warns about conditions that could stop the job later.
func (c *jobClaim) warnAtStart() {
	s, o, p := c.session, &c.flags, &c.location
	switch remote := p.remoteGPUs(); {
	case len(remote) > 0 && o.host == "":
		warn(s, "warning: the GPUs are on %s; if that is not this machine, the command can't use them", search.MachineNames(p.details, remote))
	case len(remote) > 0:
		warn(s, "warning: the GPUs are on %s, not on this machine: a command that runs here can't use them", search.MachineNames(p.details, remote))
	case p.locked && !p.fenced() && o.existing == "":
		warn(s, "warning: no lock protects %s, so an outage of the cluster will stop the command after %v",
			strings.Join(allocationNames(p.unprotected), ", "), (o.lease - o.lease/6).Round(time.Second))
	}

	length := assumedJobLength
	if until := p.details.Hold.Until; o.existing != "" && until != nil {
		length = time.Until(*until)
		if o.maxDuration > 0 {
			length = min(length, o.maxDuration)
		}
	} else if o.maxDuration > 0 {
		length = o.maxDuration
	}
	if expires := p.details.TokenExpires; !expires.IsZero() && time.Until(expires) < length {
		warn(s, "warning: your token expires in %s; if the command still runs then, its claim can't be renewed. %s", render.Duration(time.Until(expires)), c.tokenAdvice())
	}
}

func (c *jobClaim) tokenAdvice() string {
	if path, _ := c.session.Cmd.Flags().GetString("token-file"); path != "" {
		return "Put a new token into " + path
	}
	return "With --token-file, you can replace the token while a command runs"
}

// reportUnconfirmed reports that the job runs without a confirmed claim or, if err is nil, that the
// claim is confirmed again.
func (c *jobClaim) reportUnconfirmed(err error) {
	s := c.session
	switch code := client.CodeOf(err); {
	case err == nil:
		warn(s, "the cluster has confirmed the claim again")
	case code == wire.CodeUnauthenticated:
		warn(s, "warning: the cluster rejects your token, which may have expired; still trying to keep the claim. %s", c.tokenAdvice())
	case code == wire.CodeClusterMismatch:
		warn(s, "warning: the cluster was restored or replaced; trying to get the claim back")
	case code == wire.CodeDeadline:
		warn(s, "warning: the cluster has not confirmed the claim for %v; the command keeps running, and treenode keeps trying", c.flags.lease)
	default:
		warn(s, "warning: %s; the command keeps running, and treenode keeps trying", errorText(err))
	}
}
