package search

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// obstaclesTimeout limits the requests for one kind of note. The queue needs a leader, and a stale
	// search does not.
	obstaclesTimeout = 2 * time.Second
	// maxReservedChecked limits the reserved machines whose providers are fetched.
	maxReservedChecked = 10
)

// PrintObstacles prints notes on what a search ignores, but a claim of its candidates does not:
// reservations, and the caller's limits. It omits what it cannot read.
func PrintObstacles(ctx context.Context, s *session.Session, out io.Writer, caller client.Identity, candidates []wire.Candidate) error {
	if len(candidates) == 0 {
		return nil
	}
	var providers []string
	for _, c := range candidates {
		for _, a := range c.Allocations {
			providers = append(providers, a.Provider)
		}
	}
	return render.Notes(out, append(ReservationNotes(ctx, s, providers), userLimitNotes(ctx, s, caller, candidates[0])...))
}

// ReservationNotes returns a line for each reserved machine that has one of the providers, given by
// UUID. It omits what it cannot read.
func ReservationNotes(ctx context.Context, s *session.Session, providers []string) []string {
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	queue, err := s.Queue(ctx, client.OwnerFilter{})
	if err != nil {
		return nil
	}
	var checked, notes []string
	for _, c := range queue.Claims {
		if c.Machine == "" || slices.Contains(checked, c.Machine) || len(checked) == maxReservedChecked {
			continue
		}
		checked = append(checked, c.Machine)
		machine, err := s.Subtree(ctx, c.Machine)
		if err == nil && slices.ContainsFunc(machine.Providers, func(p wire.Provider) bool { return slices.Contains(providers, p.UUID) }) {
			notes = append(notes, treeview.Printable(c.Machine)+" is reserved for a waiting claim: claims for the same resources may be refused or have to wait.")
		}
	}
	return notes
}

// Caller returns the caller's identity for hints and notes, or the zero value if it cannot be read.
func Caller(ctx context.Context, s *session.Session) client.Identity {
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	caller, err := s.WhoAmI(ctx)
	if err != nil {
		return client.Identity{}
	}
	return caller
}

// ClaimCommand returns the start of a command that makes a claim. If the caller's roles allow only claims
// that end, the claim lasts an hour, or as long as the caller's limit allows if that is less and can be read.
func ClaimCommand(ctx context.Context, s *session.Session, caller client.Identity) string {
	const command = "treenode claim new"
	if !confinedTo(caller.Roles, "user") && !confinedTo(caller.Roles, "member") {
		return command
	}
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	seconds := int64(time.Hour / time.Second)
	if limits, err := s.UserLimits(ctx, caller.User); err == nil {
		for _, l := range limits {
			if l.ResourceClass == wire.DurationClass && l.Limit > 0 {
				seconds = min(seconds, l.Limit)
			}
		}
	}
	return command + " --for " + render.Duration(time.Duration(seconds)*time.Second)
}

// confinedTo reports whether roles has role, and none that may make any claim.
func confinedTo(roles []string, role string) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(roles, func(r string) bool { return strings.EqualFold(r, name) })
	}
	return has(role) && !has("admin") && !has("service")
}

// userLimitNotes returns a line for each of the caller's limits that a claim of c would exceed. It returns
// nil unless the caller is confined to the role user. Other callers can claim under another user's name,
// so their own limits may not apply.
func userLimitNotes(ctx context.Context, s *session.Session, caller client.Identity, c wire.Candidate) []string {
	ctx, cancel := context.WithTimeout(ctx, obstaclesTimeout)
	defer cancel()
	if caller.User == "" || !confinedTo(caller.Roles, "user") {
		return nil
	}
	limits, err := s.UserLimits(ctx, caller.User)
	if err != nil {
		return nil
	}
	var notes []string
	for _, l := range limits {
		var amount int64
		for _, a := range c.Allocations {
			amount += a.Resources[l.ResourceClass]
		}
		if left := max(0, l.Limit-l.Used); amount > left {
			notes = append(notes, fmt.Sprintf("your limit allows %d more of %s, not %d: you hold %d and may hold %d.", left, l.ResourceClass, amount, l.Used, l.Limit))
		}
	}
	return notes
}
