package tree

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

// owner is the project, user and type of a consumer. It is immutable and shared between consumers:
// storing the three strings in each would double a consumer's size.
//
// Package unique is not used because it relies on weak pointers. Dereferencing one can block until the
// garbage collector finishes marking, which stalled claims for half a second on large states.
type owner struct {
	project string
	user    string
	kind    string // the consumer type; empty when none was given
}

func (o *owner) same(other *owner) bool { return o == other || *o == *other }

// ownerKey orders owners by project, user and type. prefix holds the first 8 bytes of the project,
// which avoids most string comparisons.
type ownerKey struct {
	prefix uint64
	owner  *owner
}

func ownerKeyOf(o *owner) ownerKey {
	var prefix [8]byte
	copy(prefix[:], o.project)
	return ownerKey{binary.BigEndian.Uint64(prefix[:]), o}
}

func (k ownerKey) compare(o ownerKey) int {
	if k.prefix != o.prefix {
		return cmp.Compare(k.prefix, o.prefix)
	}
	if k.owner == o.owner {
		return 0
	}
	a, b := k.owner, o.owner
	if c := strings.Compare(a.project, b.project); c != 0 {
		return c
	}
	if c := strings.Compare(a.user, b.user); c != 0 {
		return c
	}
	return strings.Compare(a.kind, b.kind)
}

func searchOwner(items []persistent.Item[ownerKey, *holding], key ownerKey) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(i persistent.Item[ownerKey, *holding], k ownerKey) int {
		return i.Key.compare(k)
	})
}

// holding holds the consumers of one owner and their total allocations.
type holding struct {
	owner *owner
	// edit identifies the writer that may modify this value in place, so a claim for many consumers of
	// one owner copies it only once.
	edit      *persistent.Edit
	consumers persistent.Ledger[UUID, struct{}]
	amounts   []classAmount // sorted by class, without zero amounts
}

// classAmount is how much of a class is held, and by how many consumers.
type classAmount struct {
	class     uint32
	consumers int32
	amount    int64
}

func searchAmount(list []classAmount, class uint32) (int, bool) {
	return slices.BinarySearchFunc(list, class, func(a classAmount, c uint32) int { return cmp.Compare(a.class, c) })
}

// amounts sums the consumer's allocations by class, within the area if in is not nil. It reuses the
// storage of into.
func (c *consumer) amounts(into []classAmount, in *Area) []classAmount {
	into = into[:0]
	for _, a := range c.allocations {
		if in != nil && !in.has(a.provider) {
			continue
		}
		i, found := searchAmount(into, a.class)
		if !found {
			into = slices.Insert(into, i, classAmount{class: a.class, consumers: 1})
		}
		into[i].amount += a.amount
	}
	return into
}

// add adds (sign 1) or subtracts (sign -1) a consumer's amounts.
func (h *holding) add(all []classAmount, sign int32) {
	for _, a := range all {
		i, found := searchAmount(h.amounts, a.class)
		if !found {
			h.amounts = slices.Insert(h.amounts, i, classAmount{class: a.class})
		}
		h.amounts[i].consumers += sign
		h.amounts[i].amount += int64(sign) * a.amount
		if h.amounts[i].amount == 0 {
			h.amounts = slices.Delete(h.amounts, i, i+1)
		}
	}
}

// updateHolding adds (sign 1) or subtracts (sign -1) a consumer's amounts in its owner's holding, and
// returns the holding, which the caller may modify.
func (t *tables) updateHolding(c *consumer, sign int32) *holding {
	t.holdings.own()
	key := ownerKeyOf(c.owner)
	h, known := t.holdings.get(key)
	if !known || h.edit != t.holdings.edit {
		next := &holding{owner: c.owner, edit: t.holdings.edit}
		if known {
			next.owner = h.owner
			next.consumers = h.consumers
			next.amounts = slices.Clone(h.amounts)
		} else {
			next.consumers = persistent.NewLedger(SearchUUID[struct{}], SearchUUID)
			next.amounts = make([]classAmount, 0, len(c.allocations))
		}
		t.holdings.set(key, next)
		h = next
	}
	var buf [8]classAmount // avoids an allocation for most consumers
	h.add(c.amounts(buf[:], nil), sign)
	return h
}

// addToOwner adds a consumer to its owner's holding.
func (t *tables) addToOwner(uuid UUID, c *consumer) {
	h := t.updateHolding(c, 1)
	h.consumers.Add(t.writer(), uuid, struct{}{})
}

// updateOwners replaces old with next in the quotas and holdings. Either may be nil.
func (d *draft) updateOwners(uuid UUID, old, next *consumer) error {
	if err := d.step("count consumer"); err != nil {
		return err
	}
	d.charge(old, -1)
	d.charge(next, 1)
	d.chargeUser(old, -1)
	d.chargeUser(next, 1)
	d.chargeGPUTime(old, -1)
	d.chargeGPUTime(next, 1)
	if old != nil && next != nil && old.owner.same(next.owner) {
		d.updateHolding(next, 1) // add first, so that totals do not drop to zero in between
		d.updateHolding(old, -1)
		return nil
	}
	if next != nil {
		d.addToOwner(uuid, next)
	}
	if old != nil {
		h := d.updateHolding(old, -1)
		h.consumers.Delete(d.writer(), uuid)
		if h.consumers.Len() == 0 {
			d.holdings.delete(ownerKeyOf(old.owner))
		}
	}
	return nil
}

// checkHoldings verifies the per-owner totals against the consumer records.
func (s *State) checkHoldings() error {
	want := newTables()
	s.consumers.Ascend(UUID{}, func(uuid UUID, c *consumer) bool {
		want.addToOwner(uuid, c)
		return true
	})
	if s.holdings.len() != want.holdings.len() {
		return fmt.Errorf("usage is recorded for %d owners, but the consumers have %d owners", s.holdings.len(), want.holdings.len())
	}
	var err error
	want.holdings.m.All(func(k ownerKey, w *holding) bool {
		h, ok := s.holdings.get(k)
		same := ok && h.consumers.Len() == w.consumers.Len() && slices.Equal(h.amounts, w.amounts)
		if same {
			w.consumers.All(func(uuid UUID, _ struct{}) bool {
				_, same = h.consumers.Get(uuid)
				return same
			})
		}
		if !same {
			err = fmt.Errorf("the recorded usage of owner %+v does not match its consumers' allocations", *k.owner)
		}
		return err == nil
	})
	return err
}

// OwnerFilter selects consumers by project, user and type. A consumer must match one value of each non-empty
// list.
type OwnerFilter struct {
	Projects, Users, Types []string
}

func (w *OwnerFilter) matchesAll() bool {
	return len(w.Projects) == 0 && len(w.Users) == 0 && len(w.Types) == 0
}

func (w *OwnerFilter) matchesOwner(o owner) bool {
	among := func(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
	return among(w.Projects, o.project) && among(w.Users, o.user) && among(w.Types, o.kind)
}

// owners calls f with the holding of each matching owner, until f returns false. If projects are given,
// it scans only their key ranges, narrowed further by the given users.
func (t *tables) owners(w *OwnerFilter, f func(ownerKey, *holding) bool) {
	more := true
	visit := func(k ownerKey, h *holding) bool {
		more = !w.matchesOwner(*k.owner) || f(k, h)
		return more
	}
	if len(w.Projects) == 0 {
		t.holdings.m.All(visit)
		return
	}
	users := sortedSet(w.Users, strings.Compare)
	if len(users) == 0 {
		users = []string{""} // sorts before every user
	}
	for _, project := range sortedSet(w.Projects, strings.Compare) {
		for _, user := range users {
			from := ownerKeyOf(&owner{project: project, user: user})
			t.holdings.ascend(from, func(k ownerKey, h *holding) bool {
				o := k.owner
				return o.project == project && (len(w.Users) == 0 || o.user == user) && visit(k, h)
			})
			if !more {
				return
			}
		}
	}
}
