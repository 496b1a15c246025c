package persistent

import "slices"

const (
	// maxNodeSize is the maximum number of elements in a leaf, or of children in an
	// inner node. It is a trade-off: each write copies a leaf, but smaller nodes
	// make paths longer.
	maxNodeSize = 32
	// A deletion tries to merge a node smaller than nodeMergeThreshold with a
	// sibling.
	nodeMergeThreshold = maxNodeSize / 4
	// capacityStep is the increment by which a node's capacity grows. Nodes are
	// copied far more often than they grow, so they have little spare capacity.
	capacityStep = 4
)

// Item is an element as stored in a node. Value comes first because a zero-size
// field needs no padding in that position.
type Item[K, V any] struct {
	Value V
	Key   K
}

// Search returns the index of the first item whose key is at least key, and whether
// it equals key. It searches a whole node, so that the comparison can be compiled
// for the key type.
type Search[K, V any] func(items []Item[K, V], key K) (int, bool)

// Map is a sorted map. The zero value is not usable; see New.
type Map[K, V any] struct {
	search Search[K, V]
	root   *node[K, V]
	len    int
}

// node is a leaf if it has no children. In an inner node, child i holds the keys in
// [items[i-1], items[i]), and the items have no values.
type node[K, V any] struct {
	edit       *Edit
	items      []Item[K, V]
	children   []*node[K, V]
	subtreeLen int // inner nodes only: number of elements in the subtree
}

// New returns an empty map ordered by search.
func New[K, V any](search Search[K, V]) Map[K, V] { return Map[K, V]{search: search} }

// Len returns the number of elements.
func (m *Map[K, V]) Len() int { return m.len }

// Same reports whether nothing was written between the two versions of one map.
func (m *Map[K, V]) Same(o *Map[K, V]) bool { return m.root == o.root }

// Get returns the value for k, and whether it exists.
func (m *Map[K, V]) Get(k K) (V, bool) {
	n := m.root
	if n == nil {
		return *new(V), false
	}
	for n.children != nil {
		n = n.children[m.childIndex(n, k)]
	}
	if i, ok := m.search(n.items, k); ok {
		return n.items[i].Value, true
	}
	return *new(V), false
}

// childIndex returns the index of the child of n that covers k.
func (m *Map[K, V]) childIndex(n *node[K, V], k K) int {
	i, ok := m.search(n.items, k)
	if ok {
		i++
	}
	return i
}

// floor returns the last element whose key is at most k, or the first element if
// all keys are greater.
func (m *Map[K, V]) floor(k K) (at Item[K, V], ok bool) {
	n, left := m.root, (*node[K, V])(nil)
	if n == nil {
		return at, false
	}
	for n.children != nil {
		i := m.childIndex(n, k)
		if i > 0 {
			left = n.children[i-1]
		}
		n = n.children[i]
	}
	i, found := m.search(n.items, k)
	switch {
	case found:
		return n.items[i], true
	case i > 0:
		return n.items[i-1], true
	case left == nil:
		return n.items[0], true
	}
	for left.children != nil { // n's first elements were deleted, so use the previous leaf
		left = left.children[len(left.children)-1]
	}
	return left.items[len(left.items)-1], true
}

// Rank returns the number of elements whose key is less than k.
func (m *Map[K, V]) Rank(k K) int {
	n := m.root
	if n == nil {
		return 0
	}
	rank := 0
	for n.children != nil {
		i := m.childIndex(n, k)
		rank += count(n.children[:i])
		n = n.children[i]
	}
	i, _ := m.search(n.items, k)
	return rank + i
}

// count returns the total number of elements in the given subtrees.
func count[K, V any](nodes []*node[K, V]) int {
	sum := 0
	for _, n := range nodes {
		if n.children == nil {
			sum += len(n.items)
		} else {
			sum += n.subtreeLen
		}
	}
	return sum
}

// Ascend calls f for every element whose key is at least from, in order, until f
// returns false.
func (m *Map[K, V]) Ascend(from K, f func(K, V) bool) {
	if m.root != nil {
		m.ascend(m.root, from, f)
	}
}

func (m *Map[K, V]) ascend(n *node[K, V], from K, f func(K, V) bool) bool {
	if n.children == nil {
		i, _ := m.search(n.items, from)
		return each(n.items[i:], f)
	}
	i := m.childIndex(n, from)
	return m.ascend(n.children[i], from, f) && all(n.children[i+1:], f)
}

// All calls f for every element in order, until f returns false.
func (m *Map[K, V]) All(f func(K, V) bool) {
	if m.root != nil {
		all([]*node[K, V]{m.root}, f)
	}
}

func all[K, V any](nodes []*node[K, V], f func(K, V) bool) bool {
	for _, n := range nodes {
		if n.children == nil && !each(n.items, f) {
			return false
		}
		if !all(n.children, f) {
			return false
		}
	}
	return true
}

func each[K, V any](items []Item[K, V], f func(K, V) bool) bool {
	for i := range items {
		if !f(items[i].Key, items[i].Value) {
			return false
		}
	}
	return true
}

// mutable returns a node that e may modify: n if e owns it, and otherwise a copy.
func (n *node[K, V]) mutable(e *Edit) *node[K, V] {
	if n.edit == e {
		return n
	}
	return &node[K, V]{e, cloneWithSpare(n.items), cloneWithSpare(n.children), n.subtreeLen}
}

// cloneWithSpare returns a copy of list with capacity for at least one more
// element.
func cloneWithSpare[T any](list []T) []T {
	if list == nil {
		return nil
	}
	c := make([]T, len(list), (len(list)+capacityStep)/capacityStep*capacityStep)
	copy(c, list)
	return c
}

func insert[T any](list []T, i int, v T) []T {
	if len(list) == cap(list) {
		list = cloneWithSpare(list)
	}
	list = list[:len(list)+1]
	copy(list[i+1:], list[i:])
	list[i] = v
	return list
}

// Set sets the value for k.
func (m *Map[K, V]) Set(e *Edit, k K, v V) {
	if m.root == nil {
		m.root, m.len = &node[K, V]{edit: e, items: []Item[K, V]{{v, k}}}, 1
		return
	}
	m.root = m.root.mutable(e)
	if right, from := m.set(e, m.root, Item[K, V]{v, k}); right != nil {
		m.root = &node[K, V]{e, []Item[K, V]{{Key: from}}, []*node[K, V]{m.root, right}, m.len}
	}
}

// set stores the element in the subtree of n, which e must own. If n overflows, set
// splits it and returns the right half and that half's first key.
func (m *Map[K, V]) set(e *Edit, n *node[K, V], it Item[K, V]) (right *node[K, V], from K) {
	i, found := m.search(n.items, it.Key)
	if n.children == nil {
		if found {
			n.items[i].Value = it.Value
			return nil, from
		}
		m.len++
		if len(n.items) < maxNodeSize {
			n.items = insert(n.items, i, it)
			return nil, from
		}
		right = n.split(e, splitPoint(i, len(n.items)))
		if i > len(n.items) || len(right.items) == 0 {
			right.items = insert(right.items, i-len(n.items), it)
		} else {
			n.items = insert(n.items, i, it)
		}
		return right, right.items[0].Key
	}
	if found {
		i++
	}
	child := n.children[i].mutable(e)
	n.children[i] = child
	before := m.len
	sibling, first := m.set(e, child, it)
	n.subtreeLen += m.len - before
	if sibling == nil {
		return nil, from
	}
	n.items = insert(n.items, i, Item[K, V]{Key: first})
	n.children = insert(n.children, i+1, sibling)
	if len(n.children) <= maxNodeSize {
		return nil, from
	}
	// The separator between the two halves moves to the parent.
	at := splitPoint(i+1, len(n.items)) - 1
	from = n.items[at].Key
	right = &node[K, V]{e, cloneWithSpare(n.items[at+1:]), cloneWithSpare(n.children[at+1:]), count(n.children[at+1:])}
	n.items = cloneWithSpare(n.items[:at])
	n.children = cloneWithSpare(n.children[:at+1])
	n.subtreeLen -= right.subtreeLen
	return right, from
}

// splitPoint returns where to split a full node of n elements to insert one at i. A
// node that grows at its end stays full, so sequential keys fill every node.
func splitPoint(i, n int) int {
	if i == n {
		return n
	}
	return n / 2
}

// split moves the elements of a leaf from index i onwards into a new leaf.
func (n *node[K, V]) split(e *Edit, i int) *node[K, V] {
	right := &node[K, V]{edit: e, items: cloneWithSpare(n.items[i:])}
	if i < len(n.items) {
		n.items = cloneWithSpare(n.items[:i])
	}
	return right
}

// Delete removes k if it exists.
func (m *Map[K, V]) Delete(e *Edit, k K) {
	if _, ok := m.Get(k); !ok {
		return
	}
	m.root = m.root.mutable(e)
	m.delete(e, m.root, k)
	m.len--
	for m.root != nil && m.root.children != nil && len(m.root.children) <= 1 {
		if len(m.root.children) == 0 {
			m.root = nil
			break
		}
		m.root = m.root.children[0]
	}
	if m.len == 0 {
		m.root = nil
	}
}

// delete removes an existing key from the subtree of n, which e must own.
func (m *Map[K, V]) delete(e *Edit, n *node[K, V], k K) {
	if n.children == nil {
		i, _ := m.search(n.items, k)
		n.items = slices.Delete(n.items, i, i+1)
		return
	}
	i := m.childIndex(n, k)
	child := n.children[i].mutable(e)
	n.children[i] = child
	m.delete(e, child, k)
	n.subtreeLen--
	switch {
	case child.size() == 0:
		n.removeChild(i)
	case child.size() >= nodeMergeThreshold:
	case i > 0 && n.children[i-1].size()+child.size() <= maxNodeSize:
		n.mergeChildren(e, i-1)
	case i+1 < len(n.children) && n.children[i+1].size()+child.size() <= maxNodeSize:
		n.mergeChildren(e, i)
	}
}

// size returns the number of elements in a leaf, or of children in an inner node.
func (n *node[K, V]) size() int {
	if n.children == nil {
		return len(n.items)
	}
	return len(n.children)
}

// removeChild removes child i, which must be empty.
func (n *node[K, V]) removeChild(i int) {
	n.children = slices.Delete(n.children, i, i+1)
	if len(n.items) > 0 {
		at := max(i-1, 0)
		n.items = slices.Delete(n.items, at, at+1)
	}
}

// mergeChildren merges child i+1 into child i.
func (n *node[K, V]) mergeChildren(e *Edit, i int) {
	left, right := n.children[i].mutable(e), n.children[i+1]
	if left.children != nil {
		left.items = append(left.items, n.items[i])
	}
	left.items = append(left.items, right.items...)
	left.children = append(left.children, right.children...)
	left.subtreeLen += right.subtreeLen
	n.children[i] = left
	n.children = slices.Delete(n.children, i+1, i+2)
	n.items = slices.Delete(n.items, i, i+1)
}
