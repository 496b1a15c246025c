package persistent

import "slices"

// This file changes the nodes of a Map. See operations for why it uses functions instead of methods.

// mutable returns a node that e may modify: n if e owns it, and otherwise a copy.
func mutable[K, V any](n *node[K, V], e *Edit) *node[K, V] {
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

// withItem returns m with the element stored.
func withItem[K, V any](m Map[K, V], e *Edit, it Item[K, V]) Map[K, V] {
	if m.root == nil {
		m.root, m.len = &node[K, V]{edit: e, items: []Item[K, V]{it}}, 1
		return m
	}
	m.root = mutable(m.root, e)
	if right, from := setBelow(&m, e, m.root, it); right != nil {
		m.root = &node[K, V]{e, []Item[K, V]{{Key: from}}, []*node[K, V]{m.root, right}, m.len}
	}
	return m
}

// setBelow stores the element in the subtree of n, which e must own. If n overflows, setBelow
// splits it and returns the right half and that half's first key.
func setBelow[K, V any](m *Map[K, V], e *Edit, n *node[K, V], it Item[K, V]) (right *node[K, V], from K) {
	i, found := m.ops.search(n.items, it.Key)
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
		right = split(n, e, splitPoint(i, len(n.items)))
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
	child := mutable(n.children[i], e)
	n.children[i] = child
	before := m.len
	sibling, first := setBelow(m, e, child, it)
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
func split[K, V any](n *node[K, V], e *Edit, i int) *node[K, V] {
	right := &node[K, V]{edit: e, items: cloneWithSpare(n.items[i:])}
	if i < len(n.items) {
		n.items = cloneWithSpare(n.items[:i])
	}
	return right
}

// withoutKey returns m without k, which must exist.
func withoutKey[K, V any](m Map[K, V], e *Edit, k K) Map[K, V] {
	m.root = mutable(m.root, e)
	deleteBelow(&m, e, m.root, k)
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
	return m
}

// deleteBelow removes an existing key from the subtree of n, which e must own.
func deleteBelow[K, V any](m *Map[K, V], e *Edit, n *node[K, V], k K) {
	if n.children == nil {
		i, _ := m.ops.search(n.items, k)
		n.items = slices.Delete(n.items, i, i+1)
		return
	}
	i := m.childIndex(n, k)
	child := mutable(n.children[i], e)
	n.children[i] = child
	deleteBelow(m, e, child, k)
	n.subtreeLen--
	switch {
	case child.size() == 0:
		removeChild(n, i)
	case child.size() >= nodeMergeThreshold:
	case i > 0 && n.children[i-1].size()+child.size() <= maxNodeSize:
		mergeChildren(n, e, i-1)
	case i+1 < len(n.children) && n.children[i+1].size()+child.size() <= maxNodeSize:
		mergeChildren(n, e, i)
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
func removeChild[K, V any](n *node[K, V], i int) {
	n.children = slices.Delete(n.children, i, i+1)
	if len(n.items) > 0 {
		at := max(i-1, 0)
		n.items = slices.Delete(n.items, at, at+1)
	}
}

// mergeChildren merges child i+1 into child i.
func mergeChildren[K, V any](n *node[K, V], e *Edit, i int) {
	left, right := mutable(n.children[i], e), n.children[i+1]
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
