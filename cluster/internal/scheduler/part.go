package scheduler

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A part is what a reservation needs of one class on one machine, or in one shared pool.
type part struct {
	machine tree.UUID
	class   string
	// usable are all providers there that could supply the class, and amounts is what the plan takes of
	// each. While the amounts are not free, all of them are reserved, since any may become free first.
	usable  []tree.UUID
	amounts []int64
	// most is the most that the claim could take of each, however it is placed. No more is reserved.
	most []int64
	// path is the machine and its ancestors. It is empty for a pool, which can serve any machine.
	path []tree.UUID
	// crowd is nil unless the part is in a large pool, of which usable is only a sample.
	crowd *crowd
}

func (p *part) total() (total int64) {
	for _, n := range p.amounts {
		total += n
	}
	return total
}

// canUse reports whether the part could use an allocation once that is released.
func (p *part) canUse(a tree.Allocation) bool {
	return a.Class == p.class && (p.inCrowd(a.Provider) || slices.Contains(p.usable, a.Provider.UUID()))
}

// setMost sets p.most for a claim with the given number of consumers.
func (p *part) setMost(s *tree.State, request *candidates.Request, consumers int) {
	total := p.total()
	p.most = slices.Repeat([]int64{total}, len(p.usable))
	if !request.CountsDevices(p.class) {
		return
	}
	for i, id := range p.usable {
		if provider, ok := s.Find(tree.ByUUID(id)); ok {
			inventory, _ := provider.Inventory(p.class)
			p.most[i] = max(p.amounts[i], min(total, int64(consumers)*inventory.Total))
		}
	}
}

// An Amount is some of a provider's class.
type Amount struct {
	Provider tree.UUID
	Class    string
	Amount   int64
}

// supply returns what can be claimed of each usable provider.
func (p *part) supply(s *tree.State) []int64 {
	service, free := s.Service(), make([]int64, len(p.usable))
	for i, id := range p.usable {
		if provider, ok := s.Find(tree.ByUUID(id)); ok && !service.IsOut(provider) {
			inventory, _ := provider.Inventory(p.class)
			free[i] = inventory.Capacity() - inventory.Used
		}
	}
	return free
}

// match returns how much to take of each provider with the given supply, or nil if that is too little. With
// substitute, an amount that its own provider lacks may come from another.
func (p *part) match(supply []int64, substitute bool) []int64 {
	taken := make([]int64, len(p.amounts))
	var moved []int64
	for i, n := range p.amounts {
		if n > 0 && supply[i] < n {
			moved = append(moved, n)
		} else {
			taken[i] = n
		}
	}
	for _, n := range moved {
		i := 0
		for i < len(taken) && (taken[i] > 0 || supply[i] < n) {
			i++
		}
		if !substitute || i == len(taken) {
			return nil
		}
		taken[i] = n
	}
	return taken
}

// mightSuffice reports whether the supply adds up to the amounts, however it is divided.
func (p *part) mightSuffice(supply []int64) bool {
	var missing int64
	for i, n := range p.amounts {
		missing += n - max(0, min(supply[i], p.most[i]))
	}
	return missing <= 0
}

// roomAt returns when the part's supply will be enough, if each claim ends as endOf says. It is 0 if the
// supply is enough now.
func (p *part) roomAt(s *tree.State, enough func(supply []int64) bool, endOf func(tree.Consumer) tree.Time) tree.Time {
	supply := p.supply(s)
	if enough(supply) {
		return 0
	}
	type release struct {
		at       tree.Time
		provider int
		amount   int64
	}
	var releases []release
	service := s.Service()
	for i, id := range p.usable {
		provider, ok := s.Find(tree.ByUUID(id))
		if !ok || service.IsOut(provider) {
			continue
		}
		for _, c := range p.claimsOn(s, provider) {
			if n := amountOf(c, id, p.class); n > 0 {
				releases = append(releases, release{endOf(c), i, n})
			}
		}
	}
	slices.SortFunc(releases, func(a, b release) int { return cmp.Compare(a.at, b.at) })
	for _, r := range releases {
		supply[r.provider] += r.amount
		if enough(supply) {
			return r.at
		}
	}
	return never
}

func amountOf(c tree.Consumer, provider tree.UUID, class string) int64 {
	for _, a := range c.Allocations() {
		if a.Class == class && a.Provider.UUID() == provider {
			return a.Amount
		}
	}
	return 0
}

// hide returns s without the amounts, which name each provider's class at most once. It lowers the capacity,
// so that they stay hidden when a later plan supposes that claims have ended. If an amount is not free, it
// hides all of the provider's class.
func hide(s *tree.State, at tree.Time, amounts []Amount) *tree.State {
	var ops []tree.Op
	for _, a := range amounts {
		provider, ok := s.Find(tree.ByUUID(a.Provider))
		if !ok {
			continue
		}
		usage, ok := provider.Inventory(a.Class)
		if !ok || usage.Capacity() == 0 {
			continue
		}
		inventory := usage.Inventory
		switch left := usage.Capacity() - a.Amount; {
		case left < max(1, usage.Used):
			inventory.Reserved = inventory.Total
		case usage.Ratio == tree.One:
			inventory.Reserved += a.Amount
		default: // a reserved unit would hide all shares of a GPU
			inventory.Ratio = tree.RatioOf((float64(left) + 0.5) / float64(usage.Total-usage.Reserved))
		}
		ops = append(ops, putInventory(a, inventory))
	}
	return apply(s, at, ops...)
}

// putInventory returns the operation that replaces the inventory of an amount.
func putInventory(a Amount, inventory tree.Inventory) tree.Op {
	return tree.PutInventories{Provider: tree.ByUUID(a.Provider), Mode: tree.UpdateOnly, Inventories: []tree.InventoryOf{{Class: a.Class, Inventory: inventory}}}
}
