package candidates

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// ordinaryDepth is the number of levels up to which a search takes no measures
// against deep trees.
const ordinaryDepth = 8

// topmost returns the highest among p and its ancestors for which has is true, or the zero Provider.
func topmost(p tree.Provider, has func(tree.Provider) bool) tree.Provider {
	return new(topmostCache).find(p, has)
}

// topmostCache remembers the results of long walks to the root, so that asking about
// every provider of a chain takes linear time. The zero value is ready for use.
type topmostCache struct {
	known map[tree.Provider]tree.Provider
}

// find is like topmost. has must be the same condition in every call.
func (c *topmostCache) find(p tree.Provider, has func(tree.Provider) bool) (top tree.Provider) {
	path := make([]tree.Provider, 0, ordinaryDepth)
	for more := true; more; p, more = p.Parent() {
		var known bool
		if top, known = c.known[p]; known {
			break
		}
		path = append(path, p)
	}
	remember := len(path) > ordinaryDepth
	if remember && c.known == nil {
		c.known = map[tree.Provider]tree.Provider{}
	}
	for _, up := range slices.Backward(path) {
		if !top.Exists() && has(up) {
			top = up
		}
		if remember {
			c.known[up] = top
		}
	}
	return top
}

// subtreeCache is a topmostCache for the most recent top of a subtree.
type subtreeCache struct {
	top   tree.Provider
	walks topmostCache
}

// contains reports whether p is top or one of its descendants.
func (c *subtreeCache) contains(top, p tree.Provider) bool {
	if p == top || p.ParentNumber() == top.Number() {
		return true
	}
	if c.top != top {
		*c = subtreeCache{top: top}
	}
	return c.walks.find(p, func(up tree.Provider) bool { return up.Number() == top.Number() }).Exists()
}
