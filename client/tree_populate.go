package client

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// Populate adds or replaces the given providers, which may be in any order. It matches
// existing providers by UUID or, if there is none, by name. A nil field is left
// unchanged; a non-nil field replaces the old value, even if it is empty. It removes
// those descendants of the given providers that are not given themselves. Each parent
// must be given or be in the Tree; otherwise the error (CodeOrphan) names the orphans.
// A provider without Parent becomes a root, even if it had a parent.
func (t *Tree) Populate(providers ...PopulateProvider) error {
	if len(providers) == 0 {
		return errorf(wire.CodeInvalid, "providers", "at least one provider is needed")
	}
	p := &populator{
		f: t.now.clone(), given: providers, byUUID: map[string]int{}, byName: map[string]int{}, obsolete: map[string]*record{},
	}
	for _, step := range []func() *Error{p.identify, p.findObsolete, p.findParents, p.checkLoops, p.checkNames, p.fill} {
		if err := step(); err != nil {
			return err
		}
	}
	p.removeObsolete()
	p.insert()
	t.now = p.f
	t.version++
	return nil
}

// populator runs Populate on a copy of the forest. All checks happen before the copy
// is changed.
type populator struct {
	f        *forest
	given    []wire.PopulateProvider
	records  []*record // the new record of each given provider
	byUUID   map[string]int
	byName   map[string]int
	obsolete map[string]*record // descendants that are not given
}

func field(i int, name string) string { return indexed("providers", i) + "." + name }

// identify matches each given provider to an existing or new record.
func (p *populator) identify() *Error {
	for i, g := range p.given {
		if err := checkName(field(i, "name"), g.Name); err != nil {
			return err
		}
		if _, duplicate := p.byName[g.Name]; duplicate {
			return errorf(wire.CodeDuplicateName, field(i, "name"), "provider name %q is given twice", g.Name)
		}
		p.byName[g.Name] = i
		old, err := p.existing(i, g)
		if err != nil {
			return err
		}
		next := &record{inventories: map[string]wire.Inventory{}, devices: devices{}}
		if old != nil {
			*next = *old
		} else {
			next.uuid, err = p.f.newUUID(field(i, "uuid"), g.UUID)
			if err != nil {
				return err
			}
		}
		next.name = g.Name
		if _, duplicate := p.byUUID[next.uuid]; duplicate {
			return errorf(wire.CodeProviderExists, field(i, "uuid"), "provider %s is given twice", next.uuid)
		}
		p.byUUID[next.uuid] = i
		p.records = append(p.records, next)
	}
	return nil
}

func (p *populator) existing(i int, g wire.PopulateProvider) (*record, *Error) {
	if g.UUID == "" {
		return p.f.records[p.f.uuids[g.Name]], nil
	}
	u, err := checkUUID(field(i, "uuid"), g.UUID)
	if err != nil {
		return nil, err
	}
	return p.f.records[u], nil
}

// findObsolete finds the descendants that are not given.
func (p *populator) findObsolete() *Error {
	for u := range p.byUUID {
		if _, ok := p.f.records[u]; !ok {
			continue
		}
		for _, r := range p.f.subtree(u) {
			if _, given := p.byUUID[r.uuid]; !given {
				p.obsolete[r.uuid] = r
			}
		}
	}
	return nil
}

// findParents resolves parents against the resulting tree: by the new names of the
// given providers and the names of the others that remain.
func (p *populator) findParents() *Error {
	var orphans []string
	first := 0
	for i, g := range p.given {
		parent := ""
		if g.Parent != "" {
			var ok bool
			if parent, ok = p.resolve(g.Parent, p.records[i].parent); !ok {
				if len(orphans) == 0 {
					first = i
				}
				orphans = append(orphans, g.Name)
			}
		}
		p.records[i].parent = parent
	}
	if len(orphans) > 0 {
		return errorf(wire.CodeOrphan, field(first, "parent"), "the parents of these providers are neither in the list nor in the tree: %s",
			strings.Join(orphans, ", ")).about(p.given[first].Name)
	}
	return nil
}

// resolve finds a parent. A parent outside the Tree is accepted only if it is the
// provider's current one.
func (p *populator) resolve(ref, have string) (string, bool) {
	if u, ok := canonicalUUID(ref); ok {
		_, given := p.byUUID[u]
		kept := p.f.records[u] != nil && p.obsolete[u] == nil
		if given || kept {
			return u, true
		}
		if _, outside := p.f.outside[u]; outside && u == have {
			return u, true
		}
	}
	if i, given := p.byName[ref]; given {
		return p.records[i].uuid, true
	}
	// The old name of a provider that gets a new one does not count.
	u, ok := p.f.uuids[ref]
	if _, given := p.byUUID[u]; !ok || given || p.obsolete[u] != nil {
		return "", false
	}
	return u, true
}

// checkLoops rejects cycles. A walk toward the root can stop when it meets an earlier
// walk, or a provider that is not given: none of that provider's ancestors is given,
// or it would be obsolete.
func (p *populator) checkLoops() *Error {
	walked := map[string]int{}
	for i, r := range p.records {
		for at := r; ; {
			walk, visited := walked[at.uuid]
			if visited && walk == i {
				return errorf(wire.CodeLoop, field(i, "parent"), "provider %q would be its own ancestor", r.name).about(r.uuid)
			}
			walked[at.uuid] = i
			parent, given := p.byUUID[at.parent]
			if visited || !given {
				break
			}
			at = p.records[parent]
		}
	}
	return nil
}

// checkNames rejects names that other providers still use.
func (p *populator) checkNames() *Error {
	for i, r := range p.records {
		holder := p.f.uuids[r.name]
		if _, given := p.byUUID[holder]; holder != "" && !given && p.obsolete[holder] == nil {
			return errorf(wire.CodeDuplicateName, field(i, "name"), "provider name %q is taken", r.name).about(holder)
		}
	}
	return nil
}

// fill validates and sets the given fields.
func (p *populator) fill() *Error {
	var err *Error
	for i, g := range p.given {
		r := p.records[i]
		if g.Inventories != nil {
			r.inventories, err = checkInventories(field(i, ""), r.inventories, g.Inventories)
			if err != nil {
				return err
			}
		}
		if g.Traits != nil {
			r.traits, err = checkTerms(field(i, "traits"), g.Traits)
			if err != nil {
				return err
			}
		}
		if g.Aggregates != nil {
			r.aggregates, err = checkAggregates(field(i, "aggregates"), g.Aggregates)
			if err != nil {
				return err
			}
		}
		if g.Resources != nil {
			r.devices, err = checkResources(field(i, ""), g.Resources)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// removeObsolete removes the obsolete providers. Their given children are in no child
// list until insert runs.
func (p *populator) removeObsolete() {
	for _, r := range p.obsolete {
		delete(p.f.children, r.uuid)
		delete(p.f.records, r.uuid)
		delete(p.f.uuids, r.name)
	}
	for key, list := range p.f.children {
		left := slices.DeleteFunc(list, func(u string) bool { return p.obsolete[u] != nil })
		if len(left) == 0 {
			delete(p.f.children, key)
		} else {
			p.f.children[key] = left
		}
	}
}

// insert stores the given providers. New ones are first added as roots, so that every
// parent exists before its children are attached.
func (p *populator) insert() {
	for _, r := range p.records {
		if _, existing := p.f.records[r.uuid]; !existing {
			detached := *r
			detached.parent = ""
			p.f.put(&detached)
		}
	}
	for _, r := range p.records {
		p.f.put(r)
	}
}
