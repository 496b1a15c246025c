package runcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds out which parts of a claim are on this machine.

const (
	// suggestTimeout limits the search for other machines, which is only a hint.
	suggestTimeout = 2 * time.Second
	// maxSuggested is how many machines the hint names.
	maxSuggested = 5
)

// claimLocation splits a claim into the providers on this machine and those elsewhere.
type claimLocation struct {
	details   client.ClaimDetails
	local     []devicelock.Claimed
	elsewhere []wire.ChosenAllocation
	// locked is set if the job takes this machine's locks.
	locked bool
	// unprotected lists the allocations that no lock covers: those elsewhere, and devices that the
	// agent has not seen.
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
func (p *claimLocation) remoteGPUs() []wire.ChosenAllocation { return search.GPUs(p.elsewhere) }

// describeBusy describes which processes use the busy devices.
func (p *claimLocation) describeBusy(busy []devicelock.Device) string {
	var parts []string
	for _, c := range p.local {
		if slices.ContainsFunc(busy, func(d devicelock.Device) bool { return d.Provider == c.UUID }) {
			parts = append(parts, fmt.Sprintf("%s is in use by %s", c.Name, devicelock.Holders(c.UUID)))
		}
	}
	return strings.Join(parts, ", ")
}

// locate reads a claim, makes the command's environment, and opens the locks of the claim's
// devices on this machine.
func (c *jobClaim) locate(ctx context.Context, consumer string) error {
	s, o := c.session, &c.flags
	details, err := s.DescribeClaim(ctx, consumer, o.host)
	if client.CodeOf(err) == wire.CodeProviderNotFound && (o.anywhere || o.query.Below != o.host) {
		// The agent's host file is from another cluster, but with these flags it is not needed.
		o.host = o.query.Below
		details, err = s.DescribeClaim(ctx, consumer, o.host)
	}
	if o.existing != "" && client.CodeOf(err) == wire.CodeForbidden {
		return fmt.Errorf("you have no claim %s. \"treenode claim list\" shows your claims", o.existing)
	} else if err != nil {
		return s.ExplainError(err)
	}
	if o.host == "" {
		details.Providers = nil // nothing is known to be on this machine
	}
	c.location, c.env = newClaimLocation(details), os.Environ()
	if o.anywhere {
		return nil
	}
	visible := c.location.local
	switch remote := c.location.remoteGPUs(); {
	case o.existing != "" && (len(remote) > 0 || len(visible) == 0):
		if len(remote) == 0 {
			remote = c.location.elsewhere
		}
		return fmt.Errorf("the claim %s is on %s, not on this machine: run the command there", o.existing, search.MachineNames(details, remote))
	case len(remote) > 0 && o.query.Below != o.host:
		// An explicit --below overrides the agent's view of which GPUs are local.
		below, err := s.DescribeClaim(ctx, consumer, o.query.Below)
		if err != nil {
			return s.ExplainError(err)
		}
		visible = newClaimLocation(below).local
	}
	if err := c.prepareGPUs(ctx, visible); err != nil {
		return err
	}
	var devices []devicelock.Device
	for _, claimed := range c.location.local {
		if device, ok := claimed.Device(); ok {
			devices = append(devices, device)
		}
	}
	locks, err := devicelock.Dir(o.dir).Locks(devices)
	if errors.Is(err, devicelock.ErrNoLocks) {
		return nil
	} else if err != nil {
		return err
	}
	c.locks, c.location.locked, c.location.unprotected = locks, true, slices.Clone(c.location.elsewhere)
	for _, a := range details.Hold.Allocations {
		if locks.Missing(a.Provider) {
			c.location.unprotected = append(c.location.unprotected, a)
		}
	}
	return nil
}

// machinesWithCapacity returns a few machines outside q.Below on which q fits. It returns none if
// the caller may not read providers, or the search fails.
func machinesWithCapacity(ctx context.Context, s *remote.Session, q wire.Question) []string {
	ctx, cancel := context.WithTimeout(ctx, suggestTimeout)
	defer cancel()
	below := q.Below
	// With a preference, the first candidates are on different machines.
	q.Below, q.Prefer, q.Limit = "", "spread", maxSuggested+1
	found, err := s.Client.Find(ctx, q)
	if err != nil {
		return nil
	}
	var names []string
	for _, candidate := range found.Candidates {
		name := otherMachineOf(ctx, s, candidate, below)
		if name != "" && !slices.Contains(names, name) && len(names) < maxSuggested {
			names = append(names, name)
		}
	}
	return names
}

// otherMachineOf returns the name of a candidate's machine, or "" if it is in the subtree of
// below, or can't be read.
func otherMachineOf(ctx context.Context, s *remote.Session, candidate wire.Candidate, below string) string {
	root := ""
	for _, a := range candidate.Allocations {
		marked, top := "", ""
		for id := a.Provider; id != ""; {
			p, err := s.Provider(ctx, id)
			if err != nil || p.UUID == below || p.Name == below {
				return ""
			}
			if machinemark.IsMarked(func(name string) bool { return slices.Contains(p.Traits, name) }) {
				marked = p.Name
			}
			id, top = p.Parent, p.Name
		}
		if marked != "" {
			return marked
		}
		if root == "" || devicelock.HasGPU(a.Resources) {
			root = top
		}
	}
	return root
}
