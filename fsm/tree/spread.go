package tree

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/condition"
	"github.com/treenode/treenode/fsm/tree/persistent"
)

// This file finds the claims that are spread together. They have the same condition.Spread word, project and user, so
// nobody can join or disturb another owner's set by stating its word. The index changes no result, and is not stored.

// spreadSet identifies the claims that are spread together.
type spreadSet struct {
	word          condition.Word
	project, user string
}

// spreadKey is a provider on which a claim of a set has an allocation with the set's word.
type spreadKey struct {
	set      spreadSet
	consumer UUID
	provider uint32
}

func (k spreadKey) compare(o spreadKey) int {
	if k.set != o.set {
		return cmp.Or(cmp.Compare(k.set.word, o.set.word), cmp.Compare(k.set.project, o.set.project), cmp.Compare(k.set.user, o.set.user))
	}
	return cmp.Or(compareUUID(k.consumer, o.consumer), cmp.Compare(k.provider, o.provider))
}

func searchSpread(items []persistent.Item[spreadKey, struct{}], key spreadKey) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(i persistent.Item[spreadKey, struct{}], k spreadKey) int { return i.Key.compare(k) })
}

// noSpreadClaims is the empty index.
var noSpreadClaims = newTable(searchSpread)

// spreadKeys returns the distinct entries that the index must have for c, which may be nil.
func (c *consumer) spreadKeys(uuid UUID) (keys []spreadKey) {
	if !c.hasConditions() {
		return nil
	}
	for j, a := range c.allocations {
		text := c.conditionsAt(j)
		if !strings.Contains(text, string(condition.Spread)) { // this saves parsing the conditions of most claims
			continue
		}
		for _, word := range condition.Parse(text).Only(condition.Spread) {
			keys = append(keys, spreadKey{spreadSet{word, c.owner.project, c.owner.user}, uuid, a.provider})
		}
	}
	slices.SortFunc(keys, spreadKey.compare)
	return slices.Compact(keys)
}

// reindexSpread replaces the entries of a consumer. old and next may be nil.
func (t *tables) reindexSpread(uuid UUID, old, next *consumer) {
	if !old.hasConditions() && !next.hasConditions() {
		return
	}
	for _, key := range old.spreadKeys(uuid) {
		t.spreadClaims.delete(key)
	}
	for _, key := range next.spreadKeys(uuid) {
		t.spreadClaims.set(key, struct{}{})
	}
}

func (s *State) checkSpreadClaims() (err error) {
	wanted := 0
	s.consumers.Ascend(UUID{}, func(uuid UUID, c *consumer) bool {
		for _, key := range c.spreadKeys(uuid) {
			wanted++
			if _, ok := s.spreadClaims.get(key); !ok {
				err = fmt.Errorf("consumer %s is not in the index of spread claims", uuid)
			}
		}
		return err == nil
	})
	if err == nil && wanted != s.spreadClaims.len() {
		return fmt.Errorf("the index of spread claims has %d entries, but the consumers have %d", s.spreadClaims.len(), wanted)
	}
	return err
}

// SpreadPeers iterates, in UUID order, over the other claims of c's project and user that have a condition.Spread word. It
// yields a claim once for each provider on which it has that word. Its cost does not depend on the owner's other claims.
func (c Consumer) SpreadPeers(word condition.Word) iter.Seq2[UUID, Provider] {
	set := spreadSet{word, c.Project(), c.User()}
	return func(yield func(UUID, Provider) bool) {
		c.s.spreadClaims.ascend(spreadKey{set: set}, func(key spreadKey, _ struct{}) bool {
			if key.set != set {
				return false
			}
			p, _ := c.s.ByNumber(key.provider)
			return key.consumer == c.UUID() || yield(key.consumer, p)
		})
	}
}
