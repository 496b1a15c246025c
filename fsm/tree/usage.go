package tree

import (
	"errors"
	"fmt"
	"slices"
)

// providerAllocation is an allocation keyed by provider and consumer.
type providerAllocation struct {
	claimKey
	class  uint32
	amount int64
}

// sortByProvider sorts a list that is in consumer order into the order of the claims index. It is a
// stable LSD radix sort on the provider number. It overwrites all and allocates a buffer of the same
// size.
func sortByProvider(all []providerAllocation) []providerAllocation {
	const bits = 11
	sorted := make([]providerAllocation, len(all))
	for shift := 0; shift < 32; shift += bits {
		var from [1<<bits + 1]int // start offset of each bucket
		for i := range all {
			from[all[i].provider>>shift%(1<<bits)+1]++
		}
		if len(all) > 0 && from[all[0].provider>>shift%(1<<bits)+1] == len(all) {
			continue // all are in one bucket
		}
		for i := range 1 << bits {
			from[i+1] += from[i]
		}
		for i := range all {
			at := &from[all[i].provider>>shift%(1<<bits)]
			sorted[*at] = all[i]
			*at++
		}
		all, sorted = sorted, all
	}
	return all
}

// check validates a consumer record without consulting other records.
func (c *consumer) check(uuid UUID) error {
	if uuid.IsZero() {
		return errors.New("a consumer has no UUID")
	}
	if len(c.allocations) == 0 {
		return fmt.Errorf("consumer %s is stored without any allocations", uuid)
	}
	for _, a := range c.allocations {
		if a.amount < 1 || a.amount > maxAmount {
			return fmt.Errorf("consumer %s holds an invalid amount, %d, of class %d", uuid, a.amount, a.class)
		}
	}
	if len(c.allocations) == 1 {
		return nil
	}
	pairs := make([]pair, len(c.allocations))
	for i, a := range c.allocations {
		pairs[i] = pairOf(a.provider, a.class)
	}
	slices.Sort(pairs)
	for i, p := range pairs[1:] {
		if p == pairs[i] {
			return fmt.Errorf("consumer %s holds class %d of provider %d twice", uuid, p.second(), p.first())
		}
	}
	return nil
}

// checkUsage verifies that the allocations, sorted by provider, add up to the used amount of each
// inventory.
func (s *State) checkUsage(all []providerAllocation) error {
	var err error
	orphans := 0
	s.providers.ascend(0, func(n uint32, p *provider) bool {
		for len(all) > 0 && all[0].provider < n {
			orphans, all = orphans+1, all[1:]
		}
		end := 0
		for end < len(all) && all[end].provider == n {
			end++
		}
		known := 0
		for _, inv := range p.inventories {
			used := int64(0)
			for _, h := range all[:end] {
				if h.class == inv.class {
					known++
					used += h.amount
				}
			}
			if used != inv.used {
				err = fmt.Errorf("provider %d records a usage of %d for class %d, but its consumers hold %d", n, inv.used, inv.class, used)
				return false
			}
		}
		orphans, all = orphans+end-known, all[end:]
		return true
	})
	if orphans += len(all); err == nil && orphans > 0 {
		err = fmt.Errorf("%d allocations refer to an inventory that does not exist", orphans)
	}
	return err
}
