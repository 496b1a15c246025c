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
	"github.com/treenode/treenode/transport/wire"
)

// This file finds out which parts of a claim are on this machine.

const (
	// suggestTimeout limits the search for other machines, which is only a hint.
	suggestTimeout = 2 * time.Second
	// maxSuggested is how many machines the hint names.
	maxSuggested = 5
)

// claimPlace is a claim, divided by where its providers are.
type claimPlace struct {
	details   client.ClaimDetails
	here      []devicelock.Claimed
	elsewhere []wire.ChosenAllocation
	// locked is set if the job takes this machine's locks.
	locked bool
	// unprotected is what a job with locks has no lock for: all that is elsewhere, and devices
	// that the agent has not seen.
	unprotected []wire.ChosenAllocation
}

func newClaimPlace(details client.ClaimDetails) claimPlace {
	p := claimPlace{details: details}
	for _, a := range details.Hold.Allocations {
		if i := slices.IndexFunc(details.Providers, func(p wire.Provider) bool { return p.UUID == a.Provider }); i >= 0 {
			p.here = append(p.here, devicelock.Claimed{Provider: details.Providers[i], Amounts: a.Resources})
		} else {
			p.elsewhere = append(p.elsewhere, a)
		}
	}
	return p
}

// fenced reports whether this machine's kernel keeps other holders away from the whole claim.
func (p *claimPlace) fenced() bool { return p.locked && len(p.unprotected) == 0 }

// remoteGPUs returns the claimed GPUs that are not on this machine.
func (p *claimPlace) remoteGPUs() []wire.ChosenAllocation { return search.GPUs(p.elsewhere) }

// describeBusy says who uses some of the claimed devices.
func (p *claimPlace) describeBusy(busy []devicelock.Device) string {
	var parts []string
	for _, c := range p.here {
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
	if client.CodeOf(err) == wire.CodeProviderNotFound && (o.anywhere || o.found.Below != o.host) {
		o.host = o.found.Below // the agent's file is from another cluster, and the flags do not need it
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
	c.place, c.env = newClaimPlace(details), os.Environ()
	if o.anywhere {
		return nil
	}
	visible := c.place.here
	switch remote := c.place.remoteGPUs(); {
	case o.existing != "" && (len(remote) > 0 || len(visible) == 0):
		if len(remote) == 0 {
			remote = c.place.elsewhere
		}
		return fmt.Errorf("the claim %s is on %s, not on this machine: run the command there", o.existing, search.MachineNames(details, remote))
	case len(remote) > 0 && o.found.Below != o.host:
		// The user says that these GPUs are the command's, whatever the agent says.
		below, err := s.DescribeClaim(ctx, consumer, o.found.Below)
		if err != nil {
			return s.ExplainError(err)
		}
		visible = newClaimPlace(below).here
	}
	if err := c.prepareGPUs(ctx, visible); err != nil {
		return err
	}
	var devices []devicelock.Device
	for _, claimed := range c.place.here {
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
	c.locks, c.place.locked, c.place.unprotected = locks, true, slices.Clone(c.place.elsewhere)
	for _, a := range details.Hold.Allocations {
		if locks.Missing(a.Provider) {
			c.place.unprotected = append(c.place.unprotected, a)
		}
	}
	return nil
}

// machinesWithRoom names some machines outside q.Below that have room for q. It returns none if
// the caller may not read providers, or the search fails.
func machinesWithRoom(ctx context.Context, s *remote.Session, q wire.Question) []string {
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
			if slices.Contains(p.Traits, "COMPUTE_NODE") || slices.Contains(p.Traits, "CUSTOM_HOST") {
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
