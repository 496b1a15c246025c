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
	machines := v.machines()
	if !v.hasBelow { // its usual sources omit what only full pools can serve
		machines.trees = &rootIter{plan: machines.trees.plan, parts: own.reach(s)}
	}
	isUndecided := func(pool tree.Provider) bool { return !slices.Contains(usable, n.spaceOf(pool)) }
	for top, ok := machines.next(); ok && len(usable) < 2 && checker.work.step(); top, ok = machines.next() {
		if !checker.mayEverFit(top) {
			continue
		}
		for _, pool := range own.pools {
			own.accept(func(p tree.Provider) bool { return p == pool })
			if len(usable) < 2 && isUndecided(pool) && checker.work.step() && checker.mayEverFit(top) {
				usable = append(usable, n.spaceOf(pool))
			}
		}
		own.accept(isUndecided)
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
	v.sumsValid = false
	v.loadNodes(top, v.toDecide)
	m.work.chargeVisits(len(v.nodes))
	v.examine()
	v.assume(InService)
	return v.hasEnoughInTotal() && v.findOpenRequirements() && v.satisfiable()
}
