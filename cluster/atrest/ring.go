package atrest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// Ring holds the keys of a running process. It is safe for concurrent use. A nil
// *Ring has no keys.
type Ring struct {
	keys atomic.Pointer[Keys]

	mu    sync.Mutex
	users map[string]func() []Ref // by name; guarded by mu
}

// NewRing returns a Ring that holds keys, or nil if keys is nil.
func NewRing(keys *Keys) *Ring {
	if keys == nil {
		return nil
	}
	r := &Ring{users: map[string]func() []Ref{}}
	r.keys.Store(keys)
	return r
}

// Keys returns the current set.
func (r *Ring) Keys() *Keys {
	if r == nil {
		return nil
	}
	return r.keys.Load()
}

// Use registers a function that returns the keys that a component needs: those of
// all its data on disk, and the one it last wrote with. Every Replace calls the
// function, which must not call the Ring. A later Use with the same name replaces
// it.
func (r *Ring) Use(user string, keysInUse func() []Ref) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users[user] = keysInUse
}

// InUse returns the keys that are needed, sorted by name. It includes the zero Ref
// if some data is unencrypted.
func (r *Ring) InUse() []Ref {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var refs []Ref
	for _, keysInUse := range r.users {
		refs = append(refs, keysInUse()...)
	}
	slices.SortFunc(refs, func(a, b Ref) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return slices.Compact(refs)
}

// Replace replaces the set of keys. It rejects a set that lacks a key in use (with
// a *MissingKeyError), or that lacks the currently active key, with which a write
// may be in progress. To rotate keys, put the new one before the old one.
func (r *Ring) Replace(next *Keys) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.keys.Load()
	if active := current.Active(); active != nil && next.Find(active.ref.ID) == nil {
		return fmt.Errorf("the active key %v is missing from the key file: to change keys, add the new key as the first line, and keep the old key until no data needs it", active.ref)
	}
	for user, keysInUse := range r.users {
		if err := next.Require(user, keysInUse()...); err != nil {
			return err
		}
	}
	r.keys.Store(next)
	return nil
}
