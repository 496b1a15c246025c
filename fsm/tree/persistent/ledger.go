package persistent

import "slices"

const (
	// maxPageItems is the maximum number of elements in a page.
	maxPageItems = 64
	// A rewritten page with fewer than pageMergeThreshold elements absorbs the next
	// page if that fits.
	pageMergeThreshold = maxPageItems / 4
)

// Ledger is a sorted map optimised for scattered writes. Its elements are stored in
// pages. A write appends a delta to the affected page, which earlier versions of
// the Ledger ignore. Only when the page has no space for more deltas is it
// rewritten and the path to it copied.
//
// The zero value is not usable; see NewLedger.
type Ledger[K comparable, V any] struct {
	search  Search[K, V]
	pages   Map[K, *page[K, V]] // keyed by a lower bound of their keys, except for the first page
	len     int
	version uint64 // deltas of later versions are invisible
}

// NewLedger returns an empty Ledger. search orders its elements, and pages orders
// its pages by the same keys.
func NewLedger[K comparable, V any](search Search[K, V], pages Search[K, *page[K, V]]) Ledger[K, V] {
	return Ledger[K, V]{search: search, pages: New(pages)}
}

// Len returns the number of elements.
func (l *Ledger[K, V]) Len() int { return l.len }

// Get returns the value for k, and whether it exists.
func (l *Ledger[K, V]) Get(k K) (V, bool) {
	entry, ok := l.pages.floor(k)
	if !ok {
		return *new(V), false
	}
	return entry.Value.get(l.search, k, l.version)
}

// Min returns the first element.
func (l *Ledger[K, V]) Min() (first Item[K, V], found bool) {
	l.All(func(k K, v V) bool {
		first, found = Item[K, V]{v, k}, true
		return false
	})
	return first, found
}

// All calls f for every element in order, until f returns false.
func (l *Ledger[K, V]) All(f func(K, V) bool) {
	l.pages.All(func(_ K, p *page[K, V]) bool { return p.each(l.search, nil, l.version, f) })
}

// Ascend calls f for every element whose key is at least from, in order, until f
// returns false.
func (l *Ledger[K, V]) Ascend(from K, f func(K, V) bool) {
	first, ok := l.pages.floor(from)
	if !ok || !first.Value.each(l.search, &from, l.version, f) {
		return
	}
	l.pages.Ascend(first.Key, func(_ K, p *page[K, V]) bool {
		return p == first.Value || p.each(l.search, nil, l.version, f)
	})
}

// Set sets the value for k.
func (l *Ledger[K, V]) Set(e *Edit, k K, v V) {
	entry, ok := l.pages.floor(k)
	if ok {
		if _, exists := entry.Value.get(l.search, k, l.version); exists {
			l.len--
		}
	}
	l.add(e, entry, Item[K, V]{v, k})
}

// Add is like Set, but skips the lookup. The key must not exist.
func (l *Ledger[K, V]) Add(e *Edit, k K, v V) {
	entry, _ := l.pages.floor(k)
	l.add(e, entry, Item[K, V]{v, k})
}

func (l *Ledger[K, V]) add(e *Edit, entry Item[K, *page[K, V]], it Item[K, V]) {
	l.len++
	if entry.Value == nil {
		l.pages.Set(e, it.Key, &page[K, V]{edit: e, items: []Item[K, V]{it}})
		return
	}
	if l.tryAppendDelta(e, entry.Value, it, false) {
		return
	}
	if entry.Value.maxLen() >= maxPageItems {
		l.splitPage(e, entry, it)
		return
	}
	p := entry.Value.mutable(l.search, e, l.version)
	p.set(l.search, it)
	l.replacePage(e, entry, p)
}

// splitPage rewrites a page as two pages, and inserts the new element.
func (l *Ledger[K, V]) splitPage(e *Edit, entry Item[K, *page[K, V]], it Item[K, V]) {
	n := entry.Value.maxLen()
	left, right := &page[K, V]{edit: e}, &page[K, V]{edit: e}
	half := n / 2
	if i, _ := l.search(entry.Value.items, it.Key); i == len(entry.Value.items) { // an append: keep the left page full
		half = maxPageItems - 1
	}
	left.items, right.items = make([]Item[K, V], 0, half+1), make([]Item[K, V], 0, n-half+1)
	entry.Value.eachRun(l.search, nil, l.version, func(items []Item[K, V]) bool {
		fits := min(half-len(left.items), len(items))
		left.items = append(left.items, items[:fits]...)
		right.items = append(right.items, items[fits:]...)
		return true
	})
	p := left
	if len(right.items) > 0 {
		if i, same := l.search(right.items[:1], it.Key); i == 1 || same {
			p = right
		}
	}
	p.set(l.search, it)
	l.replacePage(e, entry, left)
	if len(right.items) > 0 {
		l.pages.Set(e, right.items[0].Key, right)
	}
}

// Delete removes k if it exists.
func (l *Ledger[K, V]) Delete(e *Edit, k K) {
	entry, ok := l.pages.floor(k)
	if !ok {
		return
	}
	if _, exists := entry.Value.get(l.search, k, l.version); !exists {
		return
	}
	l.len--
	// Use a delta only if deltas cannot empty the page, so that no empty page
	// remains.
	if len(entry.Value.items) > maxDeltas && l.tryAppendDelta(e, entry.Value, Item[K, V]{Key: k}, true) {
		return
	}
	p := entry.Value.mutable(l.search, e, l.version)
	i, _ := l.search(p.items, k)
	p.items = slices.Delete(p.items, i, i+1)
	if n := len(p.items); n > 0 && n < pageMergeThreshold {
		l.mergeNextPage(e, entry.Key, p)
	}
	l.replacePage(e, entry, p)
}

// tryAppendDelta records a write as a delta if e may write deltas and p has space,
// and reports whether it did.
func (l *Ledger[K, V]) tryAppendDelta(e *Edit, p *page[K, V], it Item[K, V], deleted bool) bool {
	if e.version == 0 || p.edit == e || !p.appendDelta(e.version, it, deleted) {
		return false
	}
	l.version = e.version
	return true
}

// replacePage replaces the page in entry with p, or removes it if p is empty.
func (l *Ledger[K, V]) replacePage(e *Edit, entry Item[K, *page[K, V]], p *page[K, V]) {
	if len(p.items) == 0 {
		l.pages.Delete(e, entry.Key)
		return
	}
	if below, _ := l.search(p.items[:1], entry.Key); below == 1 { // only the first page can have keys below its own key
		l.pages.Delete(e, entry.Key)
		entry = Item[K, *page[K, V]]{Key: p.items[0].Key}
	}
	if entry.Value != p {
		l.pages.Set(e, entry.Key, p)
	}
}

// mergeNextPage moves the elements of the next page into p, if they fit.
func (l *Ledger[K, V]) mergeNextPage(e *Edit, key K, p *page[K, V]) {
	next, seen := Item[K, *page[K, V]]{}, 0
	l.pages.Ascend(key, func(k K, p *page[K, V]) bool {
		next, seen = Item[K, *page[K, V]]{p, k}, seen+1
		return seen < 2
	})
	if seen < 2 || next.Value.maxLen()+len(p.items) > maxPageItems {
		return
	}
	next.Value.eachRun(l.search, nil, l.version, func(items []Item[K, V]) bool {
		p.items = append(p.items, items...)
		return true
	})
	l.pages.Delete(e, next.Key)
}
