package tree

import "slices"

// setRoots sets the root of every provider in top's subtree. It skips subtrees whose root is already
// correct.
func (d *draft) setRoots(top, root uint32) error {
	var err error
	d.walk(top, func(number uint32) bool {
		p := d.record(number)
		if err != nil || p.root == root {
			return false
		}
		next := d.edit(p)
		next.root = root
		err = d.putProvider("set root", p, next)
		return err == nil
	})
	return err
}

// recordOrNone is the record with that number, or a zero record for 0.
func (t *tables) recordOrNone(number uint32) *provider {
	if number == 0 {
		return noProvider
	}
	return t.record(number)
}

// subtree returns the numbers of a provider and all its descendants, parents
// before children, siblings in order of creation.
func (t *tables) subtree(top uint32) []uint32 {
	var found []uint32
	t.walk(top, func(number uint32) bool {
		found = append(found, number)
		return true
	})
	return found
}

// walk calls f for a provider and its descendants in pre-order. If f returns false, that provider's
// descendants are skipped. f must not modify the children index.
func (t *tables) walk(top uint32, f func(uint32) bool) {
	stack := []uint32{top}
	for len(stack) > 0 {
		number := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !f(number) {
			continue
		}
		mark := len(stack)
		eachSecond(&t.children, number, func(child uint32) bool {
			stack = append(stack, child)
			return true
		})
		slices.Reverse(stack[mark:])
	}
}
