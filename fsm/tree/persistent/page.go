package persistent

import "sync/atomic"

// maxDeltas is the number of deltas that a page can take before it is rewritten.
const maxDeltas = 15

// page holds a contiguous range of a Ledger's elements. Its contents in a given
// version are its items, modified by the deltas of all versions up to that one.
type page[K comparable, V any] struct {
	edit   *Edit // the creator, which may modify items until it publishes them
	items  []Item[K, V]
	deltas atomic.Pointer[deltaLog[K, V]]
}

// deltaLog is an append-only list of changes to a page. One goroutine appends,
// while others may read the first n entries, which never change.
type deltaLog[K comparable, V any] struct {
	n      atomic.Int64
	stamps [maxDeltas]stamp
	items  [maxDeltas]Item[K, V]
}

// stamp encodes a delta's version in the upper bits, and whether it is a deletion
// in the lowest bit.
type stamp uint64

func (s stamp) visibleIn(version uint64) bool { return uint64(s>>1) <= version }
func (s stamp) deleted() bool                 { return s&1 == 1 }

// appendDelta appends a delta if there is space, and reports whether it did.
func (p *page[K, V]) appendDelta(version uint64, it Item[K, V], deleted bool) bool {
	n := p.deltas.Load()
	if n == nil {
		n = &deltaLog[K, V]{}
		p.deltas.Store(n)
	}
	i := n.n.Load()
	if i == maxDeltas {
		return false
	}
	n.stamps[i], n.items[i] = stamp(version<<1), it
	if deleted {
		n.stamps[i]++
	}
	n.n.Store(i + 1)
	return true
}

// get returns the value for k in the given version.
func (p *page[K, V]) get(search Search[K, V], k K, version uint64) (V, bool) {
	if n := p.deltas.Load(); n != nil {
		for i := n.n.Load() - 1; i >= 0; i-- {
			if n.items[i].Key == k && n.stamps[i].visibleIn(version) {
				return n.items[i].Value, !n.stamps[i].deleted()
			}
		}
	}
	if i, ok := search(p.items, k); ok {
		return p.items[i].Value, true
	}
	return *new(V), false
}

// each calls f for every element of the given version, in order, until f returns
// false. It starts at from, if not nil.
func (p *page[K, V]) each(search Search[K, V], from *K, version uint64, f func(K, V) bool) bool {
	return p.eachRun(search, from, version, func(items []Item[K, V]) bool { return each(items, f) })
}

// eachRun is like each, but passes slices of consecutive elements.
func (p *page[K, V]) eachRun(search Search[K, V], from *K, version uint64, f func([]Item[K, V]) bool) bool {
	items := p.items
	if from != nil {
		i, _ := search(items, *from)
		items = items[i:]
	}
	n := p.deltas.Load()
	if n == nil {
		return f(items)
	}
	var order [maxDeltas]uint8
	for _, i := range order[:n.sort(search, version, &order)] {
		delta := n.items[i : i+1]
		if from != nil {
			if below, same := search(delta, *from); below == 1 && !same {
				continue
			}
		}
		at, exists := search(items, delta[0].Key)
		if !f(items[:at]) {
			return false
		}
		if items = items[at:]; exists {
			items = items[1:]
		}
		if !n.stamps[i].deleted() && !f(delta) {
			return false
		}
	}
	return f(items)
}

// sort fills order with the indexes of the deltas that apply to the given version
// (the last one for each key), sorted by key. It returns their number.
func (n *deltaLog[K, V]) sort(search Search[K, V], version uint64, order *[maxDeltas]uint8) int {
	sorted := order[:0]
next:
	for i := range int(n.n.Load()) {
		if !n.stamps[i].visibleIn(version) {
			break // later deltas are invisible too
		}
		at := len(sorted)
		for ; at > 0; at-- {
			above, same := search(n.items[sorted[at-1]:][:1], n.items[i].Key)
			if same {
				sorted[at-1] = uint8(i)
				continue next
			}
			if above == 1 {
				break
			}
		}
		sorted = insert(sorted, at, uint8(i))
	}
	return len(sorted)
}

// maxLen returns an upper bound on the number of elements in the page.
func (p *page[K, V]) maxLen() int {
	if n := p.deltas.Load(); n != nil {
		return len(p.items) + int(n.n.Load())
	}
	return len(p.items)
}

// set stores an element in a page that the current edit owns.
func (p *page[K, V]) set(search Search[K, V], it Item[K, V]) {
	i, exists := search(p.items, it.Key)
	switch {
	case exists:
		p.items[i] = it
		return
	case i == len(p.items) && i == cap(p.items): // an append is usually followed by more
		p.items = append(make([]Item[K, V], 0, i+maxPageItems/4), p.items...)
	}
	p.items = insert(p.items, i, it)
}

// mutable returns a page that e may modify: p if e owns it, and otherwise a copy
// with the deltas of the given version applied.
func (p *page[K, V]) mutable(search Search[K, V], e *Edit, version uint64) *page[K, V] {
	if p.edit == e {
		return p
	}
	fresh := &page[K, V]{edit: e, items: make([]Item[K, V], 0, p.maxLen()+1)}
	p.eachRun(search, nil, version, func(items []Item[K, V]) bool {
		fresh.items = append(fresh.items, items...)
		return true
	})
	return fresh
}
