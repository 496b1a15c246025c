package client

import (
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// NewRoot adds a root and returns its generated UUID.
func (t *Tree) NewRoot(name string) (string, error) {
	return t.Create(wire.CreateProvider{Name: name})
}

// NewChild adds a provider under parent and returns its generated UUID.
func (t *Tree) NewChild(name, parent string) (string, error) {
	if parent == "" {
		return "", errorf(wire.CodeInvalid, "parent", "the parent's UUID or name is required")
	}
	return t.Create(wire.CreateProvider{Name: name, Parent: parent})
}

// Create adds a provider, which is a root if p.Parent is empty. It returns p.UUID, or
// a generated UUID if that is empty.
func (t *Tree) Create(p CreateProvider) (string, error) {
	r := &record{name: p.Name, inventories: map[string]wire.Inventory{}, devices: devices{}}
	if p.Parent != "" {
		parent, err := t.now.need("parent", p.Parent)
		if err != nil {
			return "", err
		}
		r.parent = parent.uuid
	}
	var err *Error
	r.uuid, err = t.now.newUUID("uuid", p.UUID)
	if err != nil {
		return "", err
	}
	if err := t.now.freeName("name", p.Name); err != nil {
		return "", err
	}
	t.replace(r)
	return r.uuid, nil
}

// Remove removes a provider and all its descendants.
func (t *Tree) Remove(provider string) error {
	r, err := t.now.need("provider", provider)
	if err != nil {
		return err
	}
	for _, descendant := range slices.Backward(t.now.subtree(r.uuid)) {
		t.now.drop(descendant)
	}
	t.version++
	return nil
}

// Move moves a provider and its subtree under parent, or makes it a root if parent is
// empty.
func (t *Tree) Move(provider, parent string) error {
	r, err := t.now.need("provider", provider)
	if err != nil {
		return err
	}
	next := *r
	next.parent = ""
	if parent != "" {
		newParent, err := t.now.need("parent", parent)
		if err != nil {
			return err
		}
		if t.now.within(newParent, r.uuid) {
			return errorf(wire.CodeLoop, "parent", "provider %s cannot be moved under %s, which is in its own subtree", r.name, newParent.name).about(r.uuid)
		}
		next.parent = newParent.uuid
	}
	if next.parent != r.parent {
		t.replace(&next)
	}
	return nil
}

// Rename gives a provider a new name. To swap two names, use a temporary third name;
// Commit sends only the net change.
func (t *Tree) Rename(provider, name string) error {
	r, err := t.now.need("provider", provider)
	if err != nil {
		return err
	}
	if r.name == name {
		return nil
	}
	if err := t.now.freeName("name", name); err != nil {
		return err
	}
	next := *r
	next.name = name
	t.replace(&next)
	return nil
}
