package tree

import "strings"

// Traits that identify providers managed by Nova: compute nodes have COMPUTE_* capability traits, and
// other providers have OWNER_NOVA.
const (
	novaTrait     = "OWNER_NOVA"
	computePrefix = "COMPUTE_"
	machineTrait  = "COMPUTE_NODE" // not specific to Nova
)

func isNovaTrait(name string) bool {
	if name == novaTrait {
		return true
	}
	return strings.HasPrefix(name, computePrefix) && name != machineTrait
}

// managedByNova returns p or its nearest ancestor that Nova manages, or nil.
func (t *tables) managedByNova(p *provider) *provider {
	for ; p.number != 0; p = t.recordOrNone(p.parent) {
		for _, number := range p.traits {
			if isNovaTrait(t.traits.name(number)) {
				return p
			}
		}
	}
	return nil
}

// ManagedByNova reports whether Nova manages the provider or an ancestor.
func (p Provider) ManagedByNova() bool { return p.s.managedByNova(p.r) != nil }

// novaHostOf returns a provider that Nova manages, on or below which c has an allocation, or nil. c may be nil.
func (t *tables) novaHostOf(c *consumer) *provider {
	if c == nil {
		return nil
	}
	for _, a := range c.allocations {
		if host := t.managedByNova(t.record(a.provider)); host != nil {
			return host
		}
	}
	return nil
}

// checkNovaIDs rejects a plan that gives more ids to what may be a server of Nova. A migration claims anew, and nothing
// links its two consumers, so the server's ids would become free while it uses them. A new native claim is no server.
func (d *draft) checkNovaIDs(plan *claimPlan) error {
	if d.rules < RulesConditions {
		return nil
	}
	before := d.tables
	if d.base != nil { // an earlier operation may have lifted the claim's ids
		before = d.base
	}
	for wanted := plan.ids.wanted; len(wanted) > 0; {
		first, amount := &wanted[0], int64(0)
		for ; len(wanted) > 0 && wanted[0].i == first.i; wanted = wanted[1:] {
			amount += wanted[0].amount
		}
		c := &plan.consumers[first.i]
		old, exists := before.consumer(c.uuid)
		grows := exists && amount > int64(old.numIDs())
		arrives := d.byPlacement() && before.novaHostOf(old) == nil
		if !grows && !arrives {
			continue
		}
		if host := d.novaHostOf(c.next); host != nil {
			return first.reject(d, CodeManagedByNova, "resources",
				"the claim is on %s, which Nova manages, and a migration would lose its ids; give the ids a claim of their own", host.name)
		}
	}
	return nil
}
