package api

import (
	"context"
	"iter"
	"strconv"
	"strings"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// maxTreeProviders limits the size of a tree that is returned in one response.
const maxTreeProviders = 100_000

// scanCheckInterval is how many elements a scan visits between checks of its context.
const scanCheckInterval = 1024

// collect returns the first limit elements for which keep returns true, and reports whether there are
// more.
func collect[E any](ctx context.Context, all iter.Seq[E], limit int, keep func(E) bool) (found []E, more bool, err error) {
	seen := 0
	for e := range all {
		if seen++; seen%scanCheckInterval == 0 && ctx.Err() != nil {
			return nil, false, ctx.Err()
		}
		if !keep(e) {
			continue
		}
		if len(found) == limit {
			return found, true, nil
		}
		found = append(found, e)
	}
	return found, false, nil
}

// providerCursor parses the cursor of a provider list: the number of the last provider on the previous
// page. Numbers are never reused, so the cursor stays valid if that provider is removed.
func (c *call) providerCursor() (uint32, error) {
	text := c.query.Get("after")
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, reject(wire.CodeInvalid, "after", "%q is not a valid page cursor: use the \"next\" value of the previous page", excerpt(text))
	}
	return uint32(n), nil
}

// providerPage returns a page of providers.
func (c *call) providerPage(view *fsm.View, all func(after uint32) iter.Seq[tree.Provider], keep func(tree.Provider) bool) (response, error) {
	return providerPageOf(c, view, "providers", all, keep, showProviderWithOutage(view.Tree.Service()))
}

// providerPageOf returns a page with show(p) for each provider, under the JSON key name.
func providerPageOf[W any](
	c *call, view *fsm.View, name string, all func(after uint32) iter.Seq[tree.Provider], keep func(tree.Provider) bool, show func(tree.Provider) W,
) (response, error) {
	limit, err := c.limitParam(wire.PageProvidersMax)
	if err != nil {
		return response{}, err
	}
	after, err := c.providerCursor()
	if err != nil {
		return response{}, err
	}
	found, more, err := collect(c.r.Context(), all(after), limit, keep)
	if err != nil {
		return response{}, err
	}
	next := ""
	if more {
		next = strconv.FormatUint(uint64(found[len(found)-1].Number()), 10)
	}
	return listResponse(stateOf(view), name, found, show, next), nil
}

func (c *call) listTrees() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	return c.providerPage(view, view.Tree.Roots, anyProvider)
}

func (c *call) listProviders() (response, error) {
	f, err := c.parseProviderFilter()
	if err != nil {
		return response{}, err
	}
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	candidates, err := f.candidates(view)
	if err != nil {
		return response{}, err
	}
	return c.providerPage(view, candidates, func(p tree.Provider) bool { return f.matches(p) && c.mayList(f, p) })
}

// providerFilter selects providers. All conditions must hold.
type providerFilter struct {
	name      string
	like      string // lower-case substring of the name
	uuid      tree.UUID
	rootsOnly bool
	inTree    string
	root      tree.UUID // root of the tree that contains inTree
	below     string
	// inSubtree says for some provider numbers whether they are in the subtree of below.
	inSubtree map[uint32]bool
	traits    []string
	classes   []string
	device    string
	memberOf  tree.UUID
}

func (c *call) parseProviderFilter() (*providerFilter, error) {
	f := &providerFilter{
		name: c.query.Get("name"), like: strings.ToLower(c.query.Get("like")), inTree: c.query.Get("in_tree"), traits: c.query["trait"], classes: c.query["resource_class"],
		device: c.query.Get("device"), below: c.query.Get("below"),
	}
	var err error
	f.rootsOnly, err = c.boolParam("root")
	if err != nil {
		return nil, err
	}
	for _, u := range []struct {
		name string
		into *tree.UUID
	}{{"uuid", &f.uuid}, {"member_of", &f.memberOf}} {
		var rejected *wire.Error
		*u.into, rejected = optionalUUID(u.name, c.query.Get(u.name))
		if rejected != nil {
			return nil, rejected
		}
	}
	return f, nil
}

// candidates picks the index that leaves the fewest providers to scan. It rejects unknown traits and
// classes, which are usually typos.
func (f *providerFilter) candidates(view *fsm.View) (func(after uint32) iter.Seq[tree.Provider], error) {
	s := view.Tree
	for _, trait := range f.traits {
		if !s.HasTrait(trait) {
			return nil, reject(wire.CodeTraitNotFound, "trait", "there is no trait %q", excerpt(trait))
		}
	}
	for _, class := range f.classes {
		if !s.HasResourceClass(class) {
			return nil, reject(wire.CodeClassNotFound, "resource_class", "there is no resource class %q", excerpt(class))
		}
	}
	var member tree.Provider
	if f.inTree != "" {
		var err error
		if member, err = findProvider(view, "in_tree", f.inTree); err != nil {
			return nil, err
		}
		f.root = member.Root().UUID()
	}
	n := s.Narrow()
	restrictTo := func(p tree.Provider, ok bool) {
		if ok {
			n.Among(s.IndexOfOne(p))
		} else {
			n.Among()
		}
	}
	if !f.uuid.IsZero() {
		restrictTo(s.Find(tree.ByUUID(f.uuid)))
	}
	if f.name != "" {
		restrictTo(s.Find(tree.ByName(f.name)))
	}
	if !f.memberOf.IsZero() {
		n.Among(s.IndexOfAggregate(f.memberOf))
	}
	n.With(f.traits, f.classes)
	if f.below != "" {
		top, err := findProvider(view, "below", f.below)
		if err != nil {
			return nil, err
		}
		f.inSubtree = map[uint32]bool{top.Number(): true}
	}
	if f.rootsOnly {
		n.Among(s.IndexOfRoots())
	}
	switch {
	case f.inTree != "" && f.rootsOnly:
		restrictTo(member.Root(), true)
	case f.inTree != "":
		n.InTreeOf(member)
	}
	return n.Providers, nil
}

func (f *providerFilter) matches(p tree.Provider) bool {
	if f.name != "" && p.Name() != f.name {
		return false
	}
	if f.like != "" && !strings.Contains(strings.ToLower(p.Name()), f.like) {
		return false
	}
	if !f.uuid.IsZero() && p.UUID() != f.uuid {
		return false
	}
	if f.rootsOnly && !p.IsRoot() {
		return false
	}
	if f.inTree != "" && p.Root().UUID() != f.root {
		return false
	}
	if !f.memberOf.IsZero() && !p.InAggregate(f.memberOf) {
		return false
	}
	if f.below != "" && !f.isInSubtree(p) {
		return false
	}
	for _, trait := range f.traits {
		if !p.HasTrait(trait) {
			return false
		}
	}
	for _, class := range f.classes {
		if !p.HasClass(class) {
			return false
		}
	}
	return f.device == "" || p.HasDevice(f.device)
}

// isInSubtree reports whether p is f.below or one of its descendants. It records the result for p's
// ancestors, so that a page costs no more than one visit to each of them.
func (f *providerFilter) isInSubtree(p tree.Provider) bool {
	var unknown []uint32
	inside, known := f.inSubtree[p.Number()]
	for !known && !p.IsRoot() {
		p, _ = p.Parent()
		inside, known = f.inSubtree[p.Number()]
		unknown = append(unknown, p.Number())
	}
	for _, number := range unknown {
		f.inSubtree[number] = inside
	}
	return inside
}

func (c *call) getSubtree() (response, error) {
	return c.subtreeResponse(func(p tree.Provider) tree.Provider { return p })
}
func (c *call) getTree() (response, error) { return c.subtreeResponse(tree.Provider.Root) }

// subtreeResponse returns the entire subtree of top(p), for the provider p in the path. It does not
// paginate, because pages from different states might not form a tree.
func (c *call) subtreeResponse(top func(tree.Provider) tree.Provider) (response, error) {
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	all := top(p).Subtree()
	if len(all) > c.s.maxTreeSize {
		return response{}, reject(wire.CodeTooLarge, "provider",
			"%d providers are below %s, but one response can have at most %d; list them page by page with in_tree, or request smaller subtrees",
			len(all), top(p).Name(), c.s.maxTreeSize)
	}
	return listResponse(stateOf(view), "providers", all, showProviderWithOutage(view.Tree.Service()), ""), nil
}
