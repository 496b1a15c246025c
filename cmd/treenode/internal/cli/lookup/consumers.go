package lookup

import (
	"context"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Consumers returns up to limit consumers that match filter, and whether there are more. A
// limit of 0 means all.
func Consumers(ctx context.Context, c *client.Client, filter client.ConsumerFilter, limit int) (list []wire.Consumer, more bool, err error) {
	list = []wire.Consumer{}
	if limit > 0 && limit <= wire.PageConsumersMax {
		page, err := c.ConsumersOfPage(ctx, filter, limit, "")
		return append(list, page.Consumers...), page.Next != "", err
	}
	for consumer, err := range c.ConsumersOf(ctx, filter) {
		if err != nil {
			return nil, false, err
		}
		if limit > 0 && len(list) == limit {
			return list, true, nil
		}
		list = append(list, consumer)
	}
	return list, false, nil
}

// Consumer reads a consumer. Project members may read only their project's holds, so if the
// read is forbidden it falls back to the hold. It then also returns the provider names, which
// members cannot look up.
func Consumer(ctx context.Context, c *client.Client, ref string) (wire.Consumer, NameIndex, error) {
	found, err := c.Consumer(ctx, ref)
	if client.CodeOf(err) != wire.CodeForbidden {
		return found, nil, err
	}
	held, _, holdErr := c.HoldOf(ctx, ref, "")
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
		Until: h.Until, GraceUntil: h.GraceUntil, StopsAt: h.StopsAt, LeaseSeconds: h.LeaseSeconds, Fence: h.Fence, Details: h.Details,
	}
	for _, a := range h.Allocations {
		c.Allocations = append(c.Allocations, wire.Allocation{Provider: a.Provider, Resources: a.Resources, IDs: a.IDs, Conditions: a.Conditions})
	}
	return c
}
