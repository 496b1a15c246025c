package persistent

// loadedNodeSize is the number of elements or children in a bulk-loaded node. No
// spare memory is allocated, but the node can grow without splitting. If all nodes
// were full, each of the next writes would split some.
const loadedNodeSize = maxNodeSize - maxNodeSize/8

// loadedPageSize is the equivalent for the pages of a Ledger.
const loadedPageSize = maxPageItems - maxPageItems/8

// Loader builds a Map from elements in ascending order, without searching for each.
type Loader[K, V any] struct {
	edit  *Edit
	last  []Item[K, V]  // the leaf that is being filled
	nodes []*node[K, V] // completed leaves
	len   int
}

// NewLoader returns a Loader whose nodes belong to e.
func NewLoader[K, V any](e *Edit) Loader[K, V] { return Loader[K, V]{edit: e} }

// Add appends an element. Its key must be greater than all previous keys.
func (l *Loader[K, V]) Add(k K, v V) {
	if len(l.last) == loadedNodeSize {
		l.nodes = append(l.nodes, &node[K, V]{edit: l.edit, items: l.last})
		l.last = make([]Item[K, V], 0, loadedNodeSize)
	}
	l.last = append(l.last, Item[K, V]{v, k})
	l.len++
}

// Map returns the Map. The loader must not be used again.
func (l *Loader[K, V]) Map(search Search[K, V]) Map[K, V] {
	if l.len == 0 {
		return New(search)
	}
	nodes := append(l.nodes, &node[K, V]{edit: l.edit, items: cloneWithSpare(l.last)})
	firstKeys := make([]K, len(nodes))
	for i, n := range nodes {
		firstKeys[i] = n.items[0].Key
	}
	for len(nodes) > 1 {
		nodes, firstKeys = l.buildParents(nodes, firstKeys)
	}
	m := New(search)
	m.root, m.len = nodes[0], l.len
	return m
}

// buildParents groups nodes under parents of about equal size. firstKeys has the
// first key of each node, and parentFirstKeys that of each parent.
func (l *Loader[K, V]) buildParents(nodes []*node[K, V], firstKeys []K) (parents []*node[K, V], parentFirstKeys []K) {
	groups := (len(nodes) + loadedNodeSize - 1) / loadedNodeSize
	for i := range groups {
		from, to := i*len(nodes)/groups, (i+1)*len(nodes)/groups
		items := make([]Item[K, V], 0, to-from-1)
		for _, k := range firstKeys[from+1 : to] {
			items = append(items, Item[K, V]{Key: k})
		}
		children := append([]*node[K, V](nil), nodes[from:to]...)
		parents = append(parents, &node[K, V]{l.edit, items, children, count(children)})
		parentFirstKeys = append(parentFirstKeys, firstKeys[from])
	}
	return parents, parentFirstKeys
}

// LedgerLoader is like Loader, but builds a Ledger.
type LedgerLoader[K comparable, V any] struct {
	last  []Item[K, V] // the page that is being filled
	pages Loader[K, *page[K, V]]
	len   int
}

// NewLedgerLoader returns a LedgerLoader whose pages belong to e.
func NewLedgerLoader[K comparable, V any](e *Edit) LedgerLoader[K, V] {
	return LedgerLoader[K, V]{pages: NewLoader[K, *page[K, V]](e)}
}

// Add appends an element. Its key must be greater than all previous keys.
func (l *LedgerLoader[K, V]) Add(k K, v V) {
	if len(l.last) == loadedPageSize {
		l.appendPage(l.last)
		l.last = make([]Item[K, V], 0, loadedPageSize)
	}
	l.last = append(l.last, Item[K, V]{v, k})
	l.len++
}

func (l *LedgerLoader[K, V]) appendPage(items []Item[K, V]) {
	l.pages.Add(items[0].Key, &page[K, V]{edit: l.pages.edit, items: items})
}

// Ledger returns the Ledger. The loader must not be used again.
func (l *LedgerLoader[K, V]) Ledger(search Search[K, V], pages Search[K, *page[K, V]]) Ledger[K, V] {
	if l.len > 0 {
		l.appendPage(cloneWithSpare(l.last))
	}
	return Ledger[K, V]{search: search, pages: l.pages.Map(pages), len: l.len}
}
