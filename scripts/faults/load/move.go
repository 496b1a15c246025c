package load

import (
	"context"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the writes of the claims that move between check.MachineA and check.MachineB.

// movePercent is the percentage of writes that concern those claims.
const movePercent = 15

// moverWrite returns a random write of a claim that moves. Any client may end a migration that another has begun.
func (c *chooser) moverWrite() *check.Op {
	claim := check.ConsumerClaim{Consumer: int8(check.FirstMover + c.r.IntN(check.Movers))} //nolint:gosec // small
	machine := int8(check.MachineA + c.r.IntN(2))                                           //nolint:gosec // small
	o := &check.Op{}
	switch n := c.r.IntN(100); {
	case n < 15:
		o.Kind = check.Place
		claim.Amounts = []check.Amount{{Provider: machine, Amount: 1}}
	case n < 65:
		o.Kind = check.MoveClaim
		o.Args.KeepSource = c.r.IntN(2) == 0
		o.Args.RepeatsTrait = !c.storesConditions
	case n < 95:
		o.Kind = check.Amend // finishes or aborts a migration
		claim.Amounts = []check.Amount{{Provider: machine, Amount: -1}}
	default:
		o.Kind = check.Release
	}
	o.Args.Claims = []check.ConsumerClaim{claim}
	return o
}

// place makes the request of a check.Place. A place in one machine is not remembered, so the claim can leave it.
func place(ctx context.Context, c *client.Client, claim check.ConsumerClaim) (wire.Result, error) {
	wanted := claim.Amounts[0]
	return c.ClaimFound(ctx, wire.FindClaim{
		Question: wire.Question{
			Below:  check.ProviderUUID(int(wanted.Provider)),
			Groups: []wire.Group{{Resources: map[string]int64{check.Class: int64(wanted.Amount)}, Traits: []string{check.Trait}}},
		},
		Consumers: []string{check.ConsumerUUID(int(claim.Consumer))},
	})
}

// moveClaim makes the request of a check.MoveClaim.
func moveClaim(ctx context.Context, c *client.Client, args *check.Args) (wire.Result, error) {
	a := wire.Amendment{Consumer: check.ConsumerUUID(int(args.Claims[0].Consumer)), Move: &wire.Move{KeepSource: args.KeepSource}}
	if args.RepeatsTrait {
		a.Find = &wire.Question{Groups: []wire.Group{{Traits: []string{check.Trait}}}}
	}
	return c.Amend(ctx, a)
}

// conditionsOf returns what a claim's allocations remember.
func conditionsOf(allocations []wire.Allocation) check.Conditions {
	all := check.Conditions{HasTrait: true}
	for _, a := range allocations {
		c := a.Conditions[check.Class]
		all.HasTrait = all.HasTrait && slices.Contains(c.Traits, check.Trait)
		p, _ := check.ProviderOf(a.Provider) // the caller reports an unknown provider
		switch c.Side {
		case wire.SideSource:
			all.Source = int8(p) //nolint:gosec // small
		case wire.SideTarget:
			all.Target = int8(p) //nolint:gosec // small
		}
	}
	return all
}
