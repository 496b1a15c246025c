package check

import (
	"cmp"
	"slices"
)

// HeldIDs are the ids of one allocation, in the store's order.
type HeldIDs struct {
	Consumer int8     `json:"c"`
	Provider int8     `json:"p"`
	IDs      []string `json:"ids"`
}

// IsNumbered reports whether the provider's inventory has ids, in a cluster that supports them.
func IsNumbered(p int) bool { return IsFixed(p) || p == Pool }

func (o *Op) idsOf(consumer, provider int8) []string {
	for _, held := range o.IDs {
		if held.Consumer == consumer && held.Provider == provider {
			return held.IDs
		}
	}
	return nil
}

// checkIDs checks the ids in each read of consumers, and compares each read of all consumers with the one before.
func (c *checker) checkIDs() {
	if !c.h.Initial.Numbered {
		return
	}
	var complete []*Op
	for _, o := range c.h.Ops {
		if o.Outcome != OK || o.Consumers == nil {
			continue
		}
		c.checkIDsDistinct(o)
		if o.Kind == ReadConsumers {
			complete = append(complete, o)
		}
	}
	slices.SortStableFunc(complete, func(a, b *Op) int { return cmp.Compare(a.Revision, b.Revision) })
	for i := 1; i < len(complete); i++ {
		c.checkIDsKept(complete[i-1], complete[i])
	}
}

func (c *checker) checkIDsDistinct(o *Op) {
	var seen [Providers][]string
	for consumer := range int8(Consumers) {
		for _, a := range o.Consumers[consumer].Held {
			if a.Amount == 0 || !IsNumbered(int(a.Provider)) {
				continue
			}
			ids := o.idsOf(consumer, a.Provider)
			if len(ids) != int(a.Amount) {
				c.addFinding(RuleIDTwice, "consumer %d has the ids %v for %d of %s:\n  %s", consumer, ids, a.Amount, ProviderName(int(a.Provider)), o)
			}
			for _, id := range ids {
				if slices.Contains(seen[a.Provider], id) {
					c.addFinding(RuleIDTwice, "id %s of %s is held twice:\n  %s", id, ProviderName(int(a.Provider)), o)
				}
				seen[a.Provider] = append(seen[a.Provider], id)
			}
		}
	}
}

// checkIDsKept checks that each allocation still begins with as many of its ids as the writes between two reads have
// left it. It checks nothing if the outcome of one of those writes is unknown.
func (c *checker) checkIDsKept(earlier, later *Op) {
	writes := c.owners.writes[earlier.Revision+1-c.owners.first : later.Revision+1-c.owners.first]
	if slices.Contains(writes, nil) {
		return
	}
	for _, held := range earlier.IDs {
		kept := held.IDs
		for _, w := range writes {
			for _, claim := range w.Args.Claims {
				if claim.Consumer == held.Consumer && w.Kind != Amend { // the load's amendments drop no ids
					kept = kept[:min(len(kept), claim.amountOf(held.Provider))]
				}
			}
		}
		if ids := later.idsOf(held.Consumer, held.Provider); !slices.Equal(ids[:min(len(ids), len(kept))], kept) {
			c.addFinding(RuleIDKept, "consumer %d has the ids %v of %s, and should have kept %v:\n  %s\n  %s",
				held.Consumer, ids, ProviderName(int(held.Provider)), kept, earlier, later)
		}
	}
}

func (c ConsumerClaim) amountOf(provider int8) int {
	for _, a := range c.Amounts {
		if a.Provider == provider {
			return int(a.Amount)
		}
	}
	return 0
}
