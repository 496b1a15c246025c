package remote

import (
	"cmp"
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

// ListConsumers are the first consumers that a filter lets through, all for a limit of 0,
// and whether there are more.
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

// PrintClaims prints a line for each provider that a consumer claims something of. What
// was asked for is not repeated in each.
func PrintClaims(out io.Writer, list []wire.Consumer, names NameIndex, filter client.ConsumerFilter, uuids bool) error {
	var rows [][]string
	now, ending := time.Now(), false
	for _, c := range list {
		ends := EndText(&c, now)
		ending = ending || ends != ""
		for _, a := range c.Allocations {
			claimed := AllocationText(a)
			if filter.Provider == "" {
				claimed = names.Name(a.Provider) + ":" + claimed
			}
			rows = append(rows, []string{cmp.Or(c.Name, c.UUID), c.UUID, c.Project, c.User, ConsumerType(c), ends, claimed})
		}
	}
	var wide []string
	for column, known := range map[string]bool{
		"uuid": !uuids, "project": filter.Project != "", "user": filter.User != "", "type": filter.Type != "", "ends": !ending,
	} {
		if known {
			wide = append(wide, column)
		}
	}
	err := render.Table(out, []string{"consumer", "uuid", "project", "user", "type", "ends", "claims"}, rows, wide...)
	if err == nil && slices.ContainsFunc(list, func(c wire.Consumer) bool { return c.GraceUntil != nil }) {
		_, err = io.WriteString(out, "\ngrace: extra time after an outage, in which the claim could not be extended.\n")
	}
	return err
}

// ConsumerType is a consumer's type as the Placement API has it: a claim may have come without one.
func ConsumerType(c client.Consumer) string {
	if slices.Contains(c.Unset, wire.UnsetType) {
		return "unknown"
	}
	return c.Type
}

// LookupConsumer reads a consumer. Members of a project may read its claims that end, and no others:
// they get the names of its providers, too, which they can't ask for.
func (s *Session) LookupConsumer(ctx context.Context, ref string) (wire.Consumer, NameIndex, error) {
	found, err := s.Consumer(ctx, ref)
	if client.CodeOf(err) != wire.CodeForbidden {
		return found, nil, err
	}
	held, _, refused := s.HoldOf(ctx, ref, "")
	if refused != nil {
		return found, nil, err
	}
	names := NameIndex{}
	for _, a := range held.Allocations {
		names[a.Provider] = a.Name
	}
	return ConsumerWithHold(held), names, nil
}

// ConsumerWithHold is what a member may know of a consumer.
func ConsumerWithHold(h wire.Hold) wire.Consumer {
	c := wire.Consumer{
		UUID: h.Consumer, Name: h.Name, Project: h.Project, User: h.User, Allocations: []wire.Allocation{},
		Until: h.Until, GraceUntil: h.GraceUntil, LeaseSeconds: h.LeaseSeconds, Fence: h.Fence,
	}
	for _, a := range h.Allocations {
		c.Allocations = append(c.Allocations, wire.Allocation{Provider: a.Provider, Resources: a.Resources})
	}
	return c
}

// EndText says when a claim ends: "in 3h10m", "with its holder", or nothing.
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

// endBefore is how long a claim lasts that is made anew: as long as the old one would have, and
// an hour if that ended with its holder, who is gone. It is 0 where the old one had no end, and
// negative where its time is over.
func endBefore(changes []wire.Change, now time.Time) time.Duration {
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
