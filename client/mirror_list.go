package client

import (
	"context"

	"github.com/treenode/treenode/transport/wire"
)

// listing is the result of several reads. Its index is that of the first one. It equals a
// state of the cluster once the changes up to newest have been applied to it.
type listing struct {
	*mirrorState
	newest uint64

	begun    bool
	revision uint64 // of the first read
}

// observe records the state that a read saw.
func (l *listing) observe(s wire.State) {
	if !l.begun {
		l.begun, l.revision = true, s.Revision
	}
	if l.newest = s.Index; s.Revision == l.revision { // nothing has changed since the first read
		l.index = s.Index
	}
}

// list reads the objects of the mirror.
func (m *Mirror) list(ctx context.Context) (*listing, error) {
	ctx = WithConsistency(ctx, wire.Linearizable) // so that the mirror never goes back
	l, cluster := &listing{mirrorState: newMirrorState()}, m.c.pinnedCluster()
	var err error
	switch {
	case m.root != "":
		err = m.listSubtree(ctx, l)
	case m.opts.Providers:
		err = m.listProviders(ctx, l)
	}
	if err == nil && m.opts.Consumers && (m.root == "" || len(l.providers.byUUID) > 0) {
		err = m.listConsumers(ctx, l)
	}
	if l.cluster = m.c.pinnedCluster(); err == nil && cluster != "" && cluster != l.cluster {
		err = errorf(wire.CodeNotReady, "", "the cluster was replaced while the mirror was loading its data")
	}
	return l, err
}

func (l *listing) addProviders(page wire.Providers) {
	l.observe(page.State)
	for _, p := range page.Providers {
		p.OutOfService = nil
		l.providers.set(p.UUID, &p)
	}
}

func (m *Mirror) listProviders(ctx context.Context, l *listing) error {
	for after := ""; ; {
		page, err := m.c.ProvidersPage(ctx, ProviderFilter{}, 0, after)
		if err != nil {
			return err
		}
		l.addProviders(page)
		if after = page.Next; after == "" {
			return nil
		}
	}
}

func (m *Mirror) listSubtree(ctx context.Context, l *listing) error {
	page, err := m.c.Subtree(ctx, m.root)
	if err == nil && len(page.Providers) > 0 && (!m.rootFound || page.Providers[0].UUID == m.root) {
		m.root, m.rootFound = page.Providers[0].UUID, true
		l.addProviders(page)
		return nil
	}
	if err != nil && (!m.rootFound || CodeOf(err) != wire.CodeProviderNotFound) {
		return err
	}
	// The root has been removed. An empty page gives an index at which that is so.
	if page, err = m.c.ProvidersPage(ctx, ProviderFilter{UUID: m.root}, 0, ""); err == nil && len(page.Providers) > 0 {
		return errRootChanged()
	}
	l.observe(page.State)
	return err
}

func errRootChanged() error {
	return errorf(wire.CodeNotReady, "below", "the mirror's root provider was removed or created while the mirror was loading its data")
}

func (m *Mirror) listConsumers(ctx context.Context, l *listing) error {
	for after := ""; ; {
		page, err := m.c.ConsumersOfPage(ctx, ConsumerFilter{Project: m.opts.Project, Below: m.root}, 0, after)
		if CodeOf(err) == wire.CodeProviderNotFound {
			return errRootChanged()
		}
		if err != nil {
			return err
		}
		l.observe(page.State)
		for _, c := range page.Consumers {
			c.GraceUntil = nil
			l.consumers.set(c.UUID, &c)
		}
		if after = page.Next; after == "" {
			return nil
		}
	}
}
