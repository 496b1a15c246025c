package remote

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// AllocationText formats the amounts and devices of an allocation.
func AllocationText(a wire.Allocation) string {
	var parts []string
	for _, class := range slices.Sorted(maps.Keys(a.Resources)) {
		parts = append(parts, class+"="+render.Number(a.Resources[class]))
	}
	return strings.Join(parts, ",")
}

// ListConsumers returns up to limit consumers that match filter, and whether there are more. A
// limit of 0 means all.
func (s *Session) ListConsumers(ctx context.Context, filter client.ConsumerFilter, limit int) (list []wire.Consumer, more bool, err error) {
	list = []wire.Consumer{}
	if limit > 0 && limit <= wire.PageConsumersMax {
		page, err := s.ConsumersOfPage(ctx, filter, limit, "")
		return append(list, page.Consumers...), page.Next != "", err
	}
	for c, err := range s.ConsumersOf(ctx, filter) {
		if err != nil {
			return nil, false, err
		}
		if limit > 0 && len(list) == limit {
			return list, true, nil
		}
		list = append(list, c)
	}
	return list, false, nil
}

// PrintClaims prints one row per consumer and provider. Columns that the filter fixes appear only
// with -o wide.
func (s *Session) PrintClaims(out io.Writer, list []wire.Consumer, names NameIndex, filter client.ConsumerFilter, uuids bool) error {
	var rows [][]string
	now, anyExpires := s.Now(), false
	shortIDs := map[string]bool{}
	for _, c := range list {
		if c.Name == "" && (c.Details == nil || c.Details.Command == "") {
			uuids = uuids || shortIDs[c.Label()] // UUIDs that are not random can begin alike
			shortIDs[c.Label()] = true
		}
		ends := EndText(&c, now)
		anyExpires = anyExpires || ends != ""
		for _, a := range c.Allocations {
			claimed := AllocationText(a)
			if filter.Provider == "" {
				claimed = names.Name(a.Provider) + ":" + claimed
			}
			rows = append(rows, []string{c.Label(), c.UUID, c.Project, c.Person(), c.Type, ends, claimed})
		}
	}
	var wide []string
	for column, hidden := range map[string]bool{
		"uuid": !uuids, "project": filter.Project != "", "user": filter.User != "", "type": filter.Type != "", "ends": !anyExpires,
	} {
		if hidden {
			wide = append(wide, column)
		}
	}
	err := render.Table(render.NoWrap(out, out), []string{"consumer", "uuid", "project", "user", "type", "ends", "claims"}, rows, wide...)
	if err == nil && slices.ContainsFunc(list, func(c wire.Consumer) bool { return c.GraceUntil != nil }) {
		_, err = io.WriteString(out, "\ngrace: extra time after an outage, in which the claim could not be extended.\n")
	}
	if page, ok := out.(*render.Page); ok && page.Wide {
		uuids = true
	}
	if err == nil && !uuids && slices.ContainsFunc(list, func(c wire.Consumer) bool { return c.Name == "" && c.Label() != c.UUID }) {
		_, err = io.WriteString(out, "\nTo extend or release a claim that has no name, get its UUID with \"claim list --uuids\".\n")
	}
	return err
}

// LookupConsumer reads a consumer. Project members may read only their project's holds, so if the
// read is forbidden it falls back to the hold. It then also returns the provider names, which
// members cannot look up.
func (s *Session) LookupConsumer(ctx context.Context, ref string) (wire.Consumer, NameIndex, error) {
	found, err := s.Consumer(ctx, ref)
	if client.CodeOf(err) != wire.CodeForbidden {
		return found, nil, err
	}
	held, _, holdErr := s.HoldOf(ctx, ref, "")
	if holdErr != nil {
		return found, nil, err
	}
	names := NameIndex{}
	for _, a := range held.Allocations {
		names[a.Provider] = a.Name
	}
	return ConsumerWithHold(held), names, nil
}

// ConsumerWithHold converts a hold to a consumer, with the fields that a project member may see.
func ConsumerWithHold(h wire.Hold) wire.Consumer {
	c := wire.Consumer{
		UUID: h.Consumer, Name: h.Name, Project: h.Project, User: h.User, Allocations: []wire.Allocation{},
		Until: h.Until, GraceUntil: h.GraceUntil, LeaseSeconds: h.LeaseSeconds, Fence: h.Fence, Details: h.Details,
	}
	for _, a := range h.Allocations {
		c.Allocations = append(c.Allocations, wire.Allocation{Provider: a.Provider, Resources: a.Resources})
	}
	return c
}

// EndText describes when a claim ends: "in 3h10m", "with its holder", or "" for never.
func EndText(c *wire.Consumer, now time.Time) string {
	if c.GraceUntil != nil {
		return EndText(&wire.Consumer{Until: c.GraceUntil}, now) + " (grace)"
	}
	switch {
	case c.LeaseSeconds != 0 && c.Until == nil:
		return "with its holder"
	case c.Until == nil:
		return ""
	}
	if left := c.Until.Sub(now); left > 0 {
		return "in " + render.Duration(left)
	}
	return "now"
}

// remainingDuration returns the duration for re-creating a released claim: the time it had left, or
// an hour if it had a lease, whose holder is now gone. The result is 0 if the claim had no end, and
// negative if it has expired.
func remainingDuration(changes []wire.Change, now time.Time) time.Duration {
	for i := range changes {
		switch c := &changes[i]; {
		case c.Kind != "consumer" || c.Before == "":
		case c.Field == "lease_seconds":
			return time.Hour
		case c.Field == "until":
			until, err := time.Parse(time.RFC3339, c.Before)
			if left := until.Sub(now); err == nil && left >= time.Second {
				return left
			}
			return -1
		}
	}
	return 0
}
