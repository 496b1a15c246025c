package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/treenode/treenode/transport/wire"
)

// Mirror is a local copy of providers for programs that read them very often. Run
// keeps it up to date. It is safe for concurrent use.
//
// A Mirror shows a past state of the cluster, nearly the same one for all providers,
// and lags by the time that changes take to arrive. Use it to find candidates; a claim
// then verifies them.
type Mirror struct {
	c     *Client
	below string // a UUID after the first listing

	mu        sync.RWMutex
	providers map[string]wire.Provider // by UUID
	names     map[string]string        // UUID by name
	// seen holds the log index at which each provider was last updated.
	seen    map[string]uint64
	index   uint64
	failed  error         // why Run ended
	changed chan struct{} // closed at each change
}

// NewMirror returns an empty mirror of a provider's subtree, or of all providers if
// below is empty. The mirror follows that provider through renames and becomes empty
// if it is removed. It does not follow another provider that takes the name.
func NewMirror(c *Client, below string) *Mirror {
	return &Mirror{c: c, below: below, changed: make(chan struct{})}
}

// Run lists the providers and then applies their changes until the context ends. If
// changes were missed, it lists them again. It returns the context's error, or an
// error that retrying cannot fix.
func (m *Mirror) Run(ctx context.Context) error {
	m.setErr(nil)
	err := m.run(ctx)
	m.setErr(err)
	return err
}

// setErr records why Run ended, or nil when it starts, and wakes the waiters.
func (m *Mirror) setErr(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failed = err
	m.notify()
}

func (m *Mirror) run(ctx context.Context) error {
	for {
		if err := m.list(ctx); err != nil {
			return err
		}
		for e, err := range m.c.Watch(ctx, WatchOptions{After: strconv.FormatUint(m.Index(), 10), Below: m.below, Objects: true}) {
			if failed, ok := errors.AsType[*Error](err); ok && failed.Code == wire.CodeChangesGone {
				break
			}
			if err != nil {
				return err
			}
			m.apply(e)
		}
	}
}

// list replaces the mirror's contents with a new listing.
func (m *Mirror) list(ctx context.Context) error {
	providers, seen, index := map[string]wire.Provider{}, map[string]uint64{}, uint64(0)
	apply := func(page wire.Providers) {
		if index == 0 {
			index = page.Index // later pages are newer; the watch supplies the changes in between
		}
		for _, p := range page.Providers {
			p.OutOfService = nil // changes to ancestors would not update it; use Cordon instead
			providers[p.UUID], seen[p.UUID] = p, page.Index
		}
	}
	if m.below != "" {
		page, err := m.c.Subtree(ctx, m.below)
		if CodeOf(err) == wire.CodeProviderNotFound && m.Index() > 0 { // the provider has been removed
			page, err = m.c.ProvidersPage(ctx, ProviderFilter{}, 1, "")
			page.Providers = nil
		}
		if err != nil {
			return err
		}
		if len(page.Providers) > 0 {
			m.below = page.Providers[0].UUID // follow it through renames
		}
		apply(page)
	} else {
		for after := ""; ; {
			page, err := m.c.ProvidersPage(ctx, ProviderFilter{}, 0, after)
			if err != nil {
				return err
			}
			apply(page)
			if after = page.Next; after == "" {
				break
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.providers, m.seen, m.index, m.names = providers, seen, index, map[string]string{}
	for u, p := range providers {
		m.names[p.Name] = u
	}
	m.notify()
	return nil
}

// apply updates the mirror with an event.
func (m *Mirror) apply(e wire.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	index := m.index
	if e.Change != nil {
		index = e.Change.Index
	} else {
		index = max(index, cursorIndex(e.Cursor))
	}
	for _, p := range e.Providers {
		if m.seen[p.UUID] <= index { // a listing may have returned a newer version
			m.drop(p.UUID)
			m.providers[p.UUID], m.names[p.Name], m.seen[p.UUID] = p, p.UUID, index
		}
	}
	for _, u := range e.RemovedProviders {
		if m.seen[u] <= index {
			m.drop(u)
		}
	}
	if m.index = index; e.Cursor != "" || e.Change != nil {
		m.notify()
	}
}

func (m *Mirror) drop(u string) {
	if old, ok := m.providers[u]; ok {
		if m.names[old.Name] == u {
			delete(m.names, old.Name)
		}
		delete(m.providers, u)
		delete(m.seen, u)
	}
}

func (m *Mirror) notify() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// Index returns the log index that the mirror has reached, or 0 before the first
// listing.
func (m *Mirror) Index() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.index
}

// Wait blocks until the mirror has reached index, for example that of a Result. With
// 0, it waits for the first listing. If Run ends first, Wait returns its error.
func (m *Mirror) Wait(ctx context.Context, index uint64) error {
	for {
		m.mu.RLock()
		reached, failed, changed := m.index >= index && m.providers != nil, m.failed, m.changed
		m.mu.RUnlock()
		if reached {
			return nil
		}
		if failed != nil {
			return failed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return contextErr(ctx)
		}
	}
}

// Provider returns a provider by UUID or name. The caller must not modify its maps and
// slices.
func (m *Mirror) Provider(provider string) (wire.Provider, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if p, ok := m.providers[provider]; ok {
		return p, true
	}
	p, ok := m.providers[m.names[provider]]
	return p, ok
}

// Providers returns all providers, sorted by name. The caller must not modify their
// maps and slices.
func (m *Mirror) Providers() []wire.Provider {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.SortedFunc(maps.Values(m.providers), func(a, b wire.Provider) int { return strings.Compare(a.Name, b.Name) })
}
