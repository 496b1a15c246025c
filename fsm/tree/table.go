package tree

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

// table is a copy-on-write ordered map. Tables in a State are read-only; a draft takes ownership on its
// first write.
type table[K, V any] struct {
	m    persistent.Map[K, V]
	edit *persistent.Edit // nil in a State
}

func newTable[K, V any](search persistent.Search[K, V]) table[K, V] {
	return table[K, V]{m: persistent.New(search)}
}

func (t *table[K, V]) get(k K) (V, bool) { return t.m.Get(k) }
func (t *table[K, V]) len() int          { return t.m.Len() }

func (t *table[K, V]) own() {
	if t.edit == nil {
		t.edit = &persistent.Edit{}
	}
}

// numbered is a copy-on-write table keyed by sequentially assigned numbers.
type numbered[V, N any] struct {
	m    persistent.Array[V, N]
	edit *persistent.Edit // nil in a State
}

func (t *numbered[V, N]) get(n uint32) (*V, bool) {
	v := t.m.Get(n)
	return v, v != nil
}

func (t *numbered[V, N]) set(n uint32, v *V) {
	if t.edit == nil {
		t.edit = &persistent.Edit{}
	}
	t.m.Set(t.edit, n, v)
}

func (t *numbered[V, N]) len() int        { return t.m.Len() }
func (t *numbered[V, N]) delete(n uint32) { t.set(n, nil) }

// ascend calls f for every record from n on, in order, until f returns false.
func (t *numbered[V, N]) ascend(n uint32, f func(uint32, *V) bool) { t.m.Ascend(n, f) }

// ledgers holds the write token for the persistent.Ledger tables. edit is nil in a State.
type ledgers struct {
	line persistent.Lineage
	edit *persistent.Edit
	// permanent is set if writes will never be rolled back, which allows the ledgers' cheaper
	// append-only writes.
	permanent bool
}

func (l *ledgers) writer() *persistent.Edit {
	switch {
	case l.edit != nil:
	case l.permanent:
		l.edit = l.line.Next()
	default:
		l.edit = &persistent.Edit{}
	}
	return l.edit
}

func (t *table[K, V]) set(k K, v V) { t.own(); t.m.Set(t.edit, k, v) }
func (t *table[K, V]) delete(k K)   { t.own(); t.m.Delete(t.edit, k) }

// ascend calls f for every pair from k on, in order, until f returns false.
func (t *table[K, V]) ascend(k K, f func(K, V) bool) { t.m.Ascend(k, f) }

// SearchUUID is the binary search for persistent maps keyed by UUID. It decodes the key once per node.
func SearchUUID[V any](items []persistent.Item[UUID, V], key UUID) (int, bool) {
	high, low := key.halves()
	from, to := 0, len(items)
	for from < to {
		middle := int(uint(from+to) >> 1)
		h, l := items[middle].Key.halves()
		if h < high || (h == high && l < low) {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from, from < len(items) && items[from].Key == key
}

// searchOrdered is the binary search for keys with a natural order.
func searchOrdered[K cmp.Ordered, V any](items []persistent.Item[K, V], key K) (int, bool) {
	from, to := 0, len(items)
	for from < to {
		middle := int(uint(from+to) >> 1)
		if items[middle].Key < key {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from, from < len(items) && items[from].Key == key
}

func searchAggregate(items []persistent.Item[aggregateKey, struct{}], key aggregateKey) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(i persistent.Item[aggregateKey, struct{}], k aggregateKey) int {
		return i.Key.compare(k)
	})
}

func searchClaim[V any](items []persistent.Item[claimKey, V], key claimKey) (int, bool) {
	high, low := key.consumer.halves()
	from, to := 0, len(items)
	for from < to {
		middle := int(uint(from+to) >> 1)
		k := &items[middle].Key
		below := k.provider < key.provider
		if k.provider == key.provider {
			h, l := k.consumer.halves()
			below = h < high || (h == high && l < low)
		}
		if below {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from, from < len(items) && items[from].Key == key
}

// pair packs two provider, class or trait numbers into one key, ordered by the first and then the
// second.
type pair uint64

func pairOf(a, b uint32) pair { return pair(a)<<32 | pair(b) }
func (p pair) second() uint32 { return uint32(p) } //nolint:gosec // the low half
func (p pair) first() uint32  { return uint32(p >> 32) }

// eachSecond calls f with the second number of every pair that starts with a, in
// order, until f returns false.
func eachSecond(t *table[pair, struct{}], a uint32, f func(uint32) bool) {
	t.ascend(pairOf(a, 0), func(p pair, _ struct{}) bool {
		return p.first() == a && f(p.second())
	})
}
