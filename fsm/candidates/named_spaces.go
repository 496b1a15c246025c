package candidates

import (
	"cmp"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
)

// The same address in two spaces is two addresses. If pools of several spaces list a named id, the request's
// conditions must leave only one space. What is claimed or out of service does not count, because the same request
// would then get another address tomorrow.

// maxSpacesInError limits the spaces that an error names.
const maxSpacesInError = 20

// spaceOf returns the name of the space of a pool. Numbers that name none count as one space.
func (n namedAmount) spaceOf(pool tree.Provider) string {
	return cmp.Or(pool.IDs(n.class).Space(pool.Space(n.class)), "(none)")
}

// inOneSpace returns those of an amount's pools that are in the only space from which r can take it. It returns none if r
// can't take it from any of several spaces.
func (r *Request) inOneSpace(s *tree.State, n namedAmount, pools []tree.Provider) ([]tree.Provider, error) {
	spaces := make([]string, len(pools))
	for i, pool := range pools {
		spaces[i] = n.spaceOf(pool)
	}
	slices.Sort(spaces)
	if spaces = slices.Compact(spaces); len(spaces) == 1 {
		return pools, nil
	}
	usable, err := r.usableSpaces(s, n)
	if err != nil {
		return nil, err
	}
	if len(usable) > 1 {
		if len(spaces) > maxSpacesInError {
			spaces = append(spaces[:maxSpacesInError], "…")
		}
		return nil, n.refuse(tree.CodeInvalid, "pools of the spaces %s list the id %s of %s, and the claim could use several of them; "+
			"name the pool's provider, or add a condition that leaves one space", strings.Join(spaces, ", "), n.ids[0], n.class)
	}
	return slices.DeleteFunc(pools, func(pool tree.Provider) bool { return !slices.Contains(usable, n.spaceOf(pool)) }), nil
}

// usableSpaces returns the spaces from which r could take an amount if nothing were claimed or out of service. It may
// stop once it has found two.
func (r *Request) usableSpaces(s *tree.State, n namedAmount) (usable []string, err error) {
	checker, err := newMachineChecker(s, r)
	if err != nil {
		return nil, err
	}
	v := checker.view
	var own *idFilter
	for _, f := range v.idFilters {
		f.accept(func(tree.Provider) bool { return true })
		if f.group == n.group && f.class == n.class {
			own = f
		}
	}
	undecided := slices.DeleteFunc(slices.Clone(own.pools), func(pool tree.Provider) bool { return !v.mayEverSupply(pool, own) })
	own.acceptOnly(undecided)
	machines := v.machines()
	if !v.hasBelow { // its usual sources omit what only full pools can serve
		machines.trees = &rootIter{plan: machines.trees.plan, parts: own.reach(s)}
	}
	for top, ok := machines.next(); ok && len(undecided) > 0 && checker.work.step(); top, ok = machines.next() {
		for len(undecided) > 0 && checker.mayEverFit(top) {
			space := n.spaceOf(checker.usablePool(own))
			if usable = append(usable, space); len(usable) == 2 {
				undecided = nil
			}
			undecided = slices.DeleteFunc(undecided, func(pool tree.Provider) bool { return n.spaceOf(pool) == space })
			own.acceptOnly(undecided)
			clear(v.fewShared) // the kinds of the pools have changed
		}
	}
	if checker.work.exhausted {
		return nil, ErrTooHard
	}
	return usable, nil
}

// mayEverFit reports whether a machine would have a candidate if nothing were claimed or out of service.
func (m *machineChecker) mayEverFit(top tree.Provider) bool {
	v := m.view
	if slices.ContainsFunc(v.rootFilters, func(f *traitFilter) bool { return !f.Check(top.Root()) }) {
		return false
	}
	v.loadNodes(top, v.toDecide)
	return m.loadedMayEverFit()
}

// loadedMayEverFit is mayEverFit for the nodes that are loaded.
func (m *machineChecker) loadedMayEverFit() bool {
	v := m.view
	v.sumsValid = false
	m.work.chargeVisits(len(v.nodes))
	v.examine()
	v.assume(InService)
	return v.hasEnoughInTotal() && v.findOpenRequirements() && v.satisfiable()
}

// mayEverSupply reports whether a pool of f meets the conditions that its group has for the provider itself.
func (v *machineView) mayEverSupply(pool tree.Provider, f *idFilter) bool {
	for k := range v.kinds {
		rejects := func(test int32) bool { return v.tests[test] != v.service && !v.tests[test].Check(pool) }
		if slices.Contains(v.kinds[k].ids, f) && slices.ContainsFunc(v.kindTests[k], rejects) {
			return false
		}
	}
	return true
}

// usablePool returns one of the pools that f accepts, with which alone the loaded machine may ever fit. It must follow
// a successful mayEverFit, and changes what f accepts.
func (m *machineChecker) usablePool(f *idFilter) tree.Provider {
	var pools []tree.Provider
	for _, n := range m.view.nodes {
		if f.Check(n.provider) {
			pools = append(pools, n.provider)
		}
	}
	for len(pools) > 1 { // one pool supplies the whole amount, so one of the halves suffices
		half := len(pools) / 2
		f.acceptOnly(pools[:half])
		if m.loadedMayEverFit() {
			pools = pools[:half]
		} else {
			pools = pools[half:]
		}
	}
	return pools[0]
}
