package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds out which parts of a claim are on this machine.

// claimLocation splits a claim into the providers on this machine and those elsewhere.
type claimLocation struct {
	details   client.ClaimDetails
	local     []devicelock.Claimed
	elsewhere []wire.ChosenAllocation
	// locked is set if the job takes this machine's locks.
	locked bool
	// unprotected lists the allocations that no lock covers: those elsewhere, devices that the
	// agent has not seen, those with ids, and those that need a cleaning or a rest.
	unprotected []wire.ChosenAllocation
}

func newClaimLocation(details client.ClaimDetails) claimLocation {
	p := claimLocation{details: details}
	for _, a := range details.Hold.Allocations {
		if i := slices.IndexFunc(details.Providers, func(p wire.Provider) bool { return p.UUID == a.Provider }); i >= 0 {
			p.local = append(p.local, devicelock.Claimed{Provider: details.Providers[i], Amounts: a.Resources})
		} else {
			p.elsewhere = append(p.elsewhere, a)
		}
	}
	return p
}

// fenced reports whether kernel locks on this machine protect the whole claim.
func (p *claimLocation) fenced() bool { return p.locked && len(p.unprotected) == 0 }

// remoteGPUs returns the claimed GPUs that are not on this machine.
func (p *claimLocation) remoteGPUs() []wire.ChosenAllocation {
	return slices.DeleteFunc(slices.Clone(p.elsewhere), func(a wire.ChosenAllocation) bool { return !devicelock.HasGPU(a.Resources) })
}

// locate reads a claim, makes the command's environment, and opens the locks of the claim's
// devices, CPUs and memory on this machine.
func (r *runner) locate(ctx context.Context) error {
	details, err := r.describe(ctx, r.host)
	if client.CodeOf(err) == wire.CodeProviderNotFound && (r.Anywhere || r.Below != r.host) {
		// The agent's host file is from another cluster, but with these flags it is not needed.
		r.host = r.Below
		details, err = r.describe(ctx, r.host)
	}
	if r.role == runningOnClaim && client.CodeOf(err) == wire.CodeForbidden {
		return fmt.Errorf("you have no claim %s. \"treenode claim list\" shows your claims", r.claim)
	} else if err != nil {
		return err
	}
	if r.host == "" {
		details.Providers = nil // nothing is known to be on this machine
	}
	r.location, r.env = newClaimLocation(details), r.Env
	if r.Anywhere {
		return nil
	}
	visible := r.location.local
	switch remote := r.location.remoteGPUs(); {
	case r.role == runningOnClaim && (len(remote) > 0 || len(visible) == 0):
		if len(remote) == 0 {
			remote = r.location.elsewhere
		}
		return &ElsewhereError{Details: details, Allocations: remote}
	case len(remote) > 0 && r.Below != r.host:
		// An explicit --below overrides the agent's view of which GPUs are local.
		below, err := r.describe(ctx, r.Below)
		if err != nil {
			return err
		}
		visible = newClaimLocation(below).local
	}
	if r.isGuarded() { // before the GPUs are checked, and before a submitted job takes its claim over
		if err := r.machine.Guard.Prepare(ctx, details.Hold.Consumer); err != nil {
			return err
		}
	}
	if err := r.prepareGPUs(ctx, visible); err != nil {
		return err
	}
	var devices []devicelock.Device
	for _, claimed := range r.location.local {
		devices = append(devices, claimed.Locks(details.Hold.Consumer)...)
	}
	locks, err := r.machine.Dir.Open(devices)
	if errors.Is(err, devicelock.ErrNoLocks) {
		return nil
	} else if err != nil {
		return err
	}
	r.locks = locks
	r.location.locked = true
	r.location.unprotected = slices.Clone(r.location.elsewhere)
	for _, a := range details.Hold.Allocations {
		isLocal := slices.ContainsFunc(r.location.local, func(c devicelock.Claimed) bool { return c.UUID == a.Provider })
		if isLocal && (len(a.IDs) > 0 || locks.Missing(a.Provider) || r.location.hasAfterUse(a)) {
			r.location.unprotected = append(r.location.unprotected, a)
		}
	}
	return nil
}

// isGuarded reports whether the job's claim is one that this machine's agent can enforce.
func (r *runner) isGuarded() bool {
	return r.machine.Guard != nil && !r.Anywhere && r.host == r.agentHost && len(r.location.local) > 0
}

// describe returns the job's claim, with its providers in the subtree of below. For a new claim, that
// usually needs no request.
func (r *runner) describe(ctx context.Context, below string) (client.ClaimDetails, error) {
	if r.role == runningOnClaim {
		return r.client.DescribeClaim(ctx, r.claim, below)
	}
	if r.role == accepting {
		return r.client.DescribeClaim(ctx, r.offered.Chosen.Consumer, below)
	}
	return r.held.Describe(ctx, below)
}
