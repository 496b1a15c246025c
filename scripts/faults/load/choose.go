package load

import (
	"math/rand/v2"

	"github.com/treenode/treenode/scripts/faults/check"
)

// chooser generates random operations. It tracks a little of what its client has seen, so that some
// preconditions succeed.
type chooser struct {
	r *rand.Rand
	// nextPairTotal is the next total to write to the pair of providers. It advances by pairStep, so that no
	// two clients write the same value.
	nextPairTotal, pairStep int32
	// leftGeneration is the last generation of PairLeft seen.
	leftGeneration int32
	// numbered is set if the nodes support ids and amendments.
	numbered bool
	// storesConditions is set if the nodes remember the conditions of claims.
	storesConditions bool
}

func (c *chooser) host() int8 {
	return int8(check.FixedHost + c.r.IntN(check.PairRoot-check.FixedHost)) //nolint:gosec // small
}

func (c *chooser) varied() int8 {
	return int8(check.VariedHost + c.r.IntN(check.PairRoot-check.VariedHost)) //nolint:gosec // small
}

func (c *chooser) consumer() int8 { return int8(c.r.IntN(check.SharedConsumers)) } //nolint:gosec // small

func (c *chooser) parent() int8 {
	switch c.r.IntN(10) {
	case 0:
		return check.NoParent
	case 1:
		return c.host()
	case 2, 3, 4, 5:
		return check.RackA
	default:
		return check.RackB
	}
}

func (c *chooser) total(host int8) int32 {
	if check.IsFixed(int(host)) {
		return check.FixedTotal
	}
	return 2 + c.r.Int32N(12)
}

// amounts returns random allocations on one or two hosts.
func (c *chooser) amounts() []check.Amount {
	all := []check.Amount{{Provider: c.host(), Amount: 1 + int8(c.r.IntN(3))}} //nolint:gosec // small
	if second := c.host(); c.r.IntN(3) == 0 && second != all[0].Provider {
		all = append(all, check.Amount{Provider: second, Amount: 1 + int8(c.r.IntN(2))}) //nolint:gosec // small
	}
	return all
}

// consumers returns one or two random consumers.
func (c *chooser) consumers() []check.ConsumerClaim {
	all := []check.ConsumerClaim{{Consumer: c.consumer()}}
	if second := c.consumer(); c.r.IntN(4) == 0 && second != all[0].Consumer {
		all = append(all, check.ConsumerClaim{Consumer: second})
	}
	return all
}

func (c *chooser) level() check.Level {
	switch c.r.IntN(10) {
	case 0, 1:
		return check.Session
	case 2, 3:
		return check.Stale
	default:
		return check.Linearizable
	}
}

// read returns a random read.
func (c *chooser) read() *check.Op {
	o := &check.Op{Level: c.level()}
	switch n := c.r.IntN(10); {
	case n < 4:
		o.Kind = check.ReadProviders
	case n < 6:
		roots := []int8{check.RackA, check.RackB, check.PairRoot, check.PairRoot}
		o.Kind, o.Args.Provider = check.ReadTree, roots[c.r.IntN(len(roots))]
	case n < 8:
		o.Kind = check.ReadConsumers
	default:
		// The response has no revision, so only linearizable reads can be checked.
		o.Kind, o.Level = check.ReadConsumer, check.Linearizable
		o.Args.Claims = []check.ConsumerClaim{{Consumer: c.consumer()}}
	}
	return o
}

const (
	// amendPercent is the percentage of writes that are amendments.
	amendPercent = 20
	// amendedConsumers is how many consumers get amendments. They are few, so that changes of one claim overlap.
	amendedConsumers = 3
)

// amendment returns a random amendment. It drops only from PairRight, because a drop includes the provider's subtree,
// and that of a host can change between the leader's choice and its commit.
func (c *chooser) amendment() *check.Op {
	change := []check.Amount{{Provider: c.host(), Amount: 1}, {Provider: check.PairRight, Amount: 1}, {Provider: check.PairRight, Amount: -1}}[c.r.IntN(3)]
	claim := check.ConsumerClaim{Consumer: c.consumer() % amendedConsumers, Amounts: []check.Amount{change}}
	return &check.Op{Kind: check.Amend, Args: check.Args{Claims: []check.ConsumerClaim{claim}}}
}

// write returns a random write.
func (c *chooser) write() *check.Op {
	if c.r.IntN(100) < movePercent {
		return c.moverWrite()
	}
	if c.numbered && c.r.IntN(100) < amendPercent {
		return c.amendment()
	}
	o := &check.Op{}
	switch n := c.r.IntN(100); {
	case n < 30:
		o.Kind = check.Claim
		o.Args.Claims = c.consumers()
		for i := range o.Args.Claims {
			o.Args.Claims[i].Amounts = c.amounts()
		}
	case n < 50:
		o.Kind = check.Release
		o.Args.Claims = c.consumers()
		if c.r.IntN(3) == 0 {
			o.Kind = check.Claim // an empty claim also releases
		}
	case n < 58:
		o.Kind = check.Move
		o.Args.Provider = c.host()
		o.Args.Parent = c.parent()
	case n < 66:
		o.Kind = check.SetInventory
		o.Args.Provider = c.varied()
		o.Args.Total = c.total(o.Args.Provider)
	case n < 72:
		o.Kind = check.Remove
		o.Args.Provider = c.host()
	case n < 80:
		o.Kind = check.Create
		o.Args.Provider = c.host()
		o.Args.Parent = c.parent()
		o.Args.Total = c.total(o.Args.Provider)
		o.Args.Numbered = c.numbered && check.IsNumbered(int(o.Args.Provider))
	case n < 86:
		o.Kind = check.Reshape
		from := c.varied()
		o.Args.Inventories = []check.Inventory{{Provider: from, Total: c.total(from)}}
		if to := c.varied(); to > from {
			o.Args.Inventories = append(o.Args.Inventories, check.Inventory{Provider: to, Total: c.total(to)})
		}
		o.Args.Claims = c.consumers()
		for i := range o.Args.Claims {
			o.Args.Claims[i].Amounts = c.amounts()
		}
	default:
		o.Kind, o.Args.Total = check.WritePair, c.nextPairTotal
		c.nextPairTotal += c.pairStep
		if c.r.IntN(2) == 0 {
			left := c.leftGeneration
			o.Args.Generation = &left
		}
	}
	return o
}

// observe updates the known generation from a response.
func (c *chooser) observe(o *check.Op) {
	if o.Providers != nil && o.Providers[check.PairLeft].Exists {
		c.leftGeneration = o.Providers[check.PairLeft].Generation
	}
	for _, t := range o.Reported {
		if !t.Consumer && t.Number == check.PairLeft {
			c.leftGeneration = t.Generation
		}
	}
}
