package client

import (
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

// record is one provider of a forest. It is immutable: a change copies the record and
// replaces the affected maps and slices.
type record struct {
	uuid        string
	name        string
	parent      string // empty for a root; may lie outside of the forest
	inventories map[string]wire.Inventory
	traits      []string // sorted
	aggregates  []string // sorted
	devices     devices
	cordon      *wire.Cordon // as loaded; a Tree does not change it
}

// forest is a set of providers and their hierarchy. Roots, and providers whose parent
// was not loaded, are at the top level.
type forest struct {
	records  map[string]*record // by UUID
	uuids    map[string]string  // by name
	children map[string][]string
	// outside maps each parent that was not loaded to its root.
	outside map[string]string
}

func newForest() *forest {
	return &forest{
		records: map[string]*record{}, uuids: map[string]string{},
		children: map[string][]string{}, outside: map[string]string{},
	}
}

// clone returns a copy that can be changed independently of f.
func (f *forest) clone() *forest {
	c := &forest{
		records: maps.Clone(f.records), uuids: maps.Clone(f.uuids),
		children: make(map[string][]string, len(f.children)), outside: maps.Clone(f.outside),
	}
	for parent, list := range f.children {
		c.children[parent] = slices.Clone(list)
	}
	return c
}

// find resolves a UUID or name as the server does: a string that parses as a UUID is
// first looked up as one.
func (f *forest) find(ref string) (*record, bool) {
	if u, ok := canonicalUUID(ref); ok {
		if r, ok := f.records[u]; ok {
			return r, true
		}
	}
	r, ok := f.records[f.uuids[ref]]
	return r, ok
}

func (f *forest) need(field, ref string) (*record, *Error) {
	if ref == "" {
		return nil, errorf(wire.CodeInvalid, field, "a provider's UUID or name is required")
	}
	r, ok := f.find(ref)
	if !ok {
		return nil, errorf(wire.CodeProviderNotFound, field, "there is no provider %s in this tree", ref).about(ref)
	}
	return r, nil
}

// above returns the key under which r is listed in children.
func (f *forest) above(r *record) string {
	if _, ok := f.records[r.parent]; ok {
		return r.parent
	}
	return ""
}

// put adds a record or replaces the one with its UUID, and updates the indexes. Names
// can be swapped over several calls: an old name that another record has already taken
// is left with that record.
func (f *forest) put(r *record) {
	old, had := f.records[r.uuid]
	f.records[r.uuid] = r
	if had && old.name != r.name && f.uuids[old.name] == r.uuid {
		delete(f.uuids, old.name)
	}
	f.uuids[r.name] = r.uuid
	switch {
	case !had:
		f.attach(r)
	case old.parent != r.parent:
		f.detach(old)
		f.attach(r)
	}
}

func (f *forest) drop(r *record) {
	f.detach(r)
	delete(f.records, r.uuid)
	if f.uuids[r.name] == r.uuid {
		delete(f.uuids, r.name)
	}
}

func (f *forest) attach(r *record) {
	key := f.above(r)
	f.children[key] = append(f.children[key], r.uuid)
}

func (f *forest) detach(r *record) {
	key := f.above(r)
	list := f.children[key]
	if i := slices.Index(list, r.uuid); i >= 0 {
		list = slices.Delete(list, i, i+1)
	}
	if len(list) == 0 {
		delete(f.children, key)
		return
	}
	f.children[key] = list
}

// top returns the topmost loaded ancestor of r, or r itself.
func (f *forest) top(r *record) *record {
	for {
		up, ok := f.records[r.parent]
		if !ok {
			return r
		}
		r = up
	}
}

// root returns the UUID of the root of the record's tree.
func (f *forest) root(r *record) string {
	top := f.top(r)
	if top.parent != "" {
		return f.outside[top.parent]
	}
	return top.uuid
}

// within reports whether the record is in the subtree of the provider.
func (f *forest) within(r *record, top string) bool {
	for ok := true; ok; r, ok = f.records[r.parent] {
		if r.uuid == top {
			return true
		}
	}
	return false
}

// subtree lists a provider and its descendants, parents before children.
func (f *forest) subtree(top string) []*record {
	var found []*record
	for stack := []string{top}; len(stack) > 0; {
		r := f.records[stack[len(stack)-1]]
		stack = stack[:len(stack)-1]
		found = append(found, r)
		for _, child := range slices.Backward(f.children[r.uuid]) {
			stack = append(stack, child)
		}
	}
	return found
}

// all lists every provider, parents before children.
func (f *forest) all() []*record {
	found := make([]*record, 0, len(f.records))
	for _, top := range f.children[""] {
		found = append(found, f.subtree(top)...)
	}
	return found
}

// newUUID validates the given UUID for a new provider, or generates one.
func (f *forest) newUUID(field, given string) (string, *Error) {
	if given == "" {
		u, err := uuid.NewRandom()
		if err != nil {
			return "", &Error{WireError: &wire.Error{
				Kind: wire.NotApplied, Code: wire.CodeNotReady, Message: "cannot generate a UUID: no random numbers are available",
			}, cause: err}
		}
		return u.String(), nil
	}
	u, err := checkUUID(field, given)
	if err != nil {
		return "", err
	}
	if _, ok := f.outside[u]; ok || f.records[u] != nil {
		return "", errorf(wire.CodeProviderExists, field, "a provider with UUID %s already exists", u).about(u)
	}
	return u, nil
}

// freeName returns an error if name is invalid or taken.
func (f *forest) freeName(field, name string) *Error {
	if err := checkName(field, name); err != nil {
		return err
	}
	if holder, taken := f.uuids[name]; taken {
		return errorf(wire.CodeDuplicateName, field, "provider name %q is taken", name).about(holder)
	}
	return nil
}
