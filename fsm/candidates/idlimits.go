package candidates

import (
	"cmp"

	"github.com/treenode/treenode/fsm/tree"
)

// CheckIDLimits returns the rejection that a claim of the request for some consumers would get for too many ids,
// whichever providers it took. It returns nil if there is none.
func (r *Request) CheckIDLimits(s *tree.State, consumers int) *tree.Error {
	check := func(counts func(class string) bool) *tree.Error {
		var ids int64
		for _, g := range r.Groups {
			for _, res := range g.Resources {
				if counts(res.Class) {
					ids += res.Amount
				}
			}
		}
		return cmp.Or(tree.CheckConsumerIDs(ids), tree.CheckUnnamedIDs(ids*int64(consumers)))
	}
	// Only a request that might be rejected is worth reading all providers of its classes.
	if check(func(class string) bool { return areNumbered(s, class, 1) }) == nil {
		return nil
	}
	return check(func(class string) bool { return areNumbered(s, class, s.NumProviders()) })
}

// areNumbered reports whether a class has providers, and the first n of them all have ids for it.
func areNumbered(s *tree.State, class string, n int) (numbered bool) {
	for p := range s.ProvidersWithClass(class, 0) {
		numbered = p.IDs(class) != ""
		if n--; n == 0 || !numbered {
			break
		}
	}
	return numbered
}
