package status

import (
	"cmp"
	"strings"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// A share is a part of a provider's PGPU that is in one state and has at most one holder.
type share struct {
	state  string
	amount int64
	// consumer is set for wire.GPUClaimed; process and since for wire.GPUUnclaimed.
	consumer tree.Consumer
	process  gpu.Process
	since    tree.Time
}

// appendShares appends the shares of p that the filter selects.
func (b *builder) appendShares(shares []share, p tree.Provider) []share {
	inventory, _ := p.Inventory(gpu.Class)
	if inventory.Used > 0 && !b.Free {
		onlyGPUs := countClasses(p) == 1
		for c := range p.Claims(tree.UUID{}) {
			if !b.owns(c) {
				continue
			}
			amount := int64(1)
			if !onlyGPUs || inventory.Used > 1 { // the usual case needs no list of allocations
				amount = amountOf(c, p, gpu.Class)
			}
			if amount > 0 {
				shares = append(shares, share{state: wire.GPUClaimed, amount: amount, consumer: c})
			}
		}
	}
	rest := share{state: wire.GPUFree, amount: inventory.Capacity() - inventory.Used}
	if inventory.Capacity() == 0 && inventory.Used == 0 {
		rest = share{state: wire.GPUOutOfService, amount: inventory.Total}
	}
	if b.service.Out(p) || p.HasTrait(gpu.TraitUnusable) {
		rest.state = wire.GPUOutOfService
	}
	if process, ok := unclaimedProcess(p.Cordon()); ok {
		rest.state, rest.process, rest.since = wire.GPUUnclaimed, process, p.Cordon().Since
	}
	switch {
	case rest.amount <= 0, b.Free && rest.state != wire.GPUFree, !b.Owner.Matches("", rest.process.User):
		return shares
	}
	return append(shares, rest)
}

func (b *builder) owns(c tree.Consumer) bool {
	if b.Owner == (cluster.Owner{}) {
		return true
	}
	details, _ := c.Details()
	return b.Owner.Matches(c.User(), details.Login)
}

func unclaimedProcess(c *tree.Cordon) (gpu.Process, bool) {
	if c == nil || !strings.HasPrefix(c.Reason, tree.AgentReason) {
		return gpu.Process{}, false
	}
	return gpu.ParseUnclaimed(c.Reason[len(tree.AgentReason):])
}

func countClasses(p tree.Provider) (n int) {
	p.EachInventory(func(uint32, int64, int64) { n++ })
	return n
}

func amountOf(c tree.Consumer, p tree.Provider, class string) int64 {
	for _, a := range c.Allocations() {
		if a.Provider.Number() == p.Number() && a.Class == class {
			return a.Amount
		}
	}
	return 0
}

func (s *share) addTo(count *wire.ModelCount, users map[string]int64) {
	count.Total += s.amount
	switch s.state {
	case wire.GPUFree:
		count.Free += s.amount
	case wire.GPUClaimed:
		count.Claimed += s.amount
		users[s.consumer.Person()] += s.amount
	case wire.GPUUnclaimed:
		count.Unclaimed += s.amount
		users[s.process.User] += s.amount
	default:
		count.OutOfService += s.amount
	}
}

func (s *share) holder() *wire.StatusHolder {
	switch s.state {
	case wire.GPUClaimed:
		return new(holderOf(s.consumer))
	case wire.GPUUnclaimed:
		return &wire.StatusHolder{User: s.process.User, Command: s.process.Program, PID: int64(s.process.PID), Since: timeOf(s.since)}
	}
	return nil
}

func holderOf(c tree.Consumer) wire.StatusHolder {
	details, _ := c.Details()
	h := wire.StatusHolder{
		Consumer: c.UUID().String(), Name: c.Name(), Project: c.Project(), User: c.Person(),
		Command: details.Command, PID: int64(details.PID), Since: timeOf(c.CreatedAt()),
	}
	if hold, ok := c.Hold(); ok {
		if h.LeaseSeconds = int64(hold.Lease); hold.Until != 0 {
			h.Until = new(timeOf(hold.Until))
		}
	}
	return h
}

// reason returns why a share is out of service, or "".
func (b *builder) reason(p tree.Provider, s *share, facts gpu.Facts) string {
	switch s.state {
	case wire.GPUClaimed:
		return b.outageOf(p)
	case wire.GPUOutOfService:
		return cmp.Or(b.outageOf(p), facts.Unusable, "its inventory is reserved")
	}
	return ""
}

func (b *builder) outageOf(p tree.Provider) string {
	outage, out := b.service.Outage(p)
	switch {
	case !out:
		return ""
	case outage.Cordon != nil:
		return cmp.Or(strings.TrimPrefix(outage.Cordon.Reason, tree.AgentReason), "cordoned")
	case outage.SilentSince != 0:
		return "the host's agent is silent"
	}
	return "disabled in Nova"
}
