package tree

import (
	"iter"

	"github.com/treenode/treenode/internal/idset"
)

// ClaimsByID is like ClaimsOf for a numbered inventory, but yields the consumers in the order of their lowest ids.
func (p Provider) ClaimsByID(class string) iter.Seq2[Consumer, int64] {
	return func(yield func(Consumer, int64) bool) {
		number, known := p.s.classes.number(class)
		if !known {
			return
		}
		inventory := pairOf(p.r.number, number)
		seen := map[UUID]bool{}
		p.s.heldIDs.ascend(idKey{inventory, idset.ID{}}, func(key idKey, uuid UUID) bool {
			if key.inventory != inventory || seen[uuid] {
				return key.inventory == inventory
			}
			seen[uuid] = true
			c, _ := p.s.consumer(uuid)
			return yield(Consumer{p.s, c, uuid}, int64(c.idsOf(inventory).Len()))
		})
	}
}
