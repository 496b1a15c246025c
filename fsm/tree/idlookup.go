package tree

import (
	"slices"

	"github.com/treenode/treenode/internal/idset"
)

// Pool is a numbered inventory.
type Pool struct {
	Provider Provider
	Class    string
}

// PoolsListing returns the inventories whose ranges have an id, in any space or in none, in the order in which their
// providers were created. An empty class means any class.
//
// An address takes two lookups for each space. A number takes one for each numbered inventory, since any number of them
// may list it.
func (s *State) PoolsListing(class string, id idset.ID) []Pool {
	var pools []Pool
	for _, inventory := range s.inventoriesListing(class, id) {
		pools = append(pools, Pool{Provider{s, s.record(inventory.first())}, s.classes.name(inventory.second())})
	}
	return pools
}

// inventoriesListing is PoolsListing with the numbers of providers and classes.
func (t *tables) inventoriesListing(class string, id idset.ID) (all []pair) {
	number, known := t.classes.number(class)
	if class != "" && !known {
		return nil
	}
	isWanted := func(c uint32) bool { return class == "" || c == number }
	if id.IsNumber() || t.rules < RulesSpaces { // the index may lack it
		t.nextIDs.ascend(0, func(inventory pair, _ idset.ID) bool {
			if isWanted(inventory.second()) && t.record(inventory.first()).rangesOf(inventory.second()).Has(id) {
				all = append(all, inventory)
			}
			return true
		})
		return all
	}
	for from := (rangeKey{class: number}); ; {
		key, _, ok := t.firstListed(from)
		if !ok || !isWanted(key.class) {
			slices.Sort(all)
			return all
		}
		if r, ok := t.overlapping(rangeKey{key.class, key.space, id}, id); ok {
			all = append(all, pairOf(r.provider, key.class))
		}
		from = rangeKey{class: key.class, space: key.space + "\x00"} // the next space
	}
}
