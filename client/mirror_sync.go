package client

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/treenode/treenode/internal/jitter"
	"github.com/treenode/treenode/transport/wire"
)

// unsetProject is shown for a consumer that has no project. A watch cannot filter by it.
const unsetProject = "unknown"

var (
	// errMustRelist ends a connection after a change that its event does not describe.
	errMustRelist = errors.New("the mirror must reload its data")
	// errProgressWanted ends a connection, because a new one reports how far the log has got.
	errProgressWanted = errors.New("the mirror is reconnecting to learn the cluster's latest log index")
)

// mirrorSync keeps a Mirror up to date during one call of Run. It is the only writer of
// the mirror's state, and so reads that without the lock.
type mirrorSync struct {
	m *Mirror
	// pending is a listing that cannot be shown before more changes have been applied to it.
	pending *listing
	// degraded is set if events from a node of an earlier release were applied since the listing.
	degraded bool
	// delay is the backoff before the next listing, and listedAt the time of the last one.
	delay    time.Duration
	listedAt time.Time
}

// run lists and follows until the context ends, or an error occurs that retrying cannot fix.
func (s *mirrorSync) run(ctx context.Context) error {
	c := s.m.c
	for {
		err := s.listAndFollow(ctx)
		switch code := CodeOf(err); {
		case ctx.Err() != nil:
			return contextErr(ctx)
		case errors.Is(err, errMustRelist):
			s.delay = 0 // nothing has failed
		case code == wire.CodeClusterMismatch && settingsOf(ctx).followRestore:
			s.m.setStale(err)
			c.renewer.followRestore(c)
		case code == wire.CodeChangesGone, IsNotApplied(err):
			s.m.setStale(err)
		default:
			return err
		}
		if !pause(ctx, s.backoff()) {
			return contextErr(ctx)
		}
	}
}

// backoff returns the delay before the next listing. It doubles while listings fail or do not
// last, so that mirrors that have fallen behind do not add to the load that caused it.
func (s *mirrorSync) backoff() time.Duration {
	c := s.m.c
	if !s.listedAt.IsZero() && time.Since(s.listedAt) > 10*c.maxBackoff {
		s.delay = 0
	}
	s.listedAt, s.delay = time.Time{}, min(max(2*s.delay, c.minBackoff), c.maxBackoff)
	return jitter.Shorten(s.delay)
}

// listAndFollow lists once, and then follows the changes across connections.
func (s *mirrorSync) listAndFollow(ctx context.Context) error {
	s.m.startStaleTimer()
	l, err := s.m.list(ctx)
	if err != nil {
		return err
	}
	s.pending, s.degraded, s.listedAt = l, false, time.Now()
	s.publishListing()
	for {
		err := s.follow(ctx, false)
		if rejectedField(err, "mirror") != nil {
			err = s.follow(ctx, true)
		}
		switch {
		case ctx.Err() != nil:
			return err
		case errors.Is(err, errProgressWanted):
		case IsNotApplied(err):
			s.m.setStale(err)
			if !pause(ctx, watchRetryDelay) {
				return err
			}
		default:
			return err
		}
	}
}

// state returns the state that events apply to.
func (s *mirrorSync) state() *mirrorState {
	if s.pending != nil {
		return s.pending.mirrorState
	}
	return s.m.state
}

// watchOptions returns the narrowest watch that has all changes of the mirror.
func (s *mirrorSync) watchOptions(oldNode bool) WatchOptions {
	opts, state := &s.m.opts, s.state()
	o := WatchOptions{After: strconv.FormatUint(state.index, 10), Below: s.m.root, Objects: true}
	if state.cluster != "" { // another user of the client may switch it to a restored cluster
		o.After = state.cluster + ":" + o.After
	}
	switch {
	case oldNode: // its watch of a project omits new names and ends
	case !opts.Consumers:
		o.mirror = "providers"
	default:
		o.mirror = "consumers"
		if !opts.holdsProviders() && opts.Project != unsetProject { // a watch of a project has no providers
			o.Project = opts.Project
		}
	}
	return o
}

// follow applies the events of one connection, and returns why it ended. oldNode is set if the
// node has rejected the parameter mirror.
func (s *mirrorSync) follow(ctx context.Context, oldNode bool) error {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.m.startStaleTimer()
	o := s.watchOptions(oldNode)
	o.OnConnection = func(err error) {
		if err != nil {
			cancel(err)
		}
	}
	var u mirrorUpdate
	marks := 0
	for e, err := range s.m.c.Watch(ctx, o) {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return err
		case s.degraded && !oldNode:
			return errMustRelist
		case e.Change == nil:
			marks++
		case !u.add(&s.m.opts, s.state(), &e), oldNode && u.lacksValues(s.state(), &e):
			return errMustRelist
		}
		s.degraded = oldNode
		// Only the last event of a log entry has a cursor. The state between two has no index.
		if index := cursorIndex(e.Cursor); e.Cursor != "" && index >= u.lastIndex {
			s.apply(&u, index)
			u = mirrorUpdate{}
		}
		// The first mark confirms the watch, and the second says that it has caught up. An old node
		// sends the second one late, so there the client's own index must do.
		if s.pending == nil && (marks > 1 || oldNode && s.state().index >= s.m.c.Index()) {
			s.m.setInSync()
		}
		if e.Change == nil && marks == 2 && !oldNode {
			waiting.Go(func() { s.m.awaitRequest(ctx, cancel) })
		}
	}
	return context.Cause(ctx)
}

// awaitRequest ends a connection once Wait needs an index that it has not reported.
func (m *Mirror) awaitRequest(ctx context.Context, cancel context.CancelCauseFunc) {
	for ctx.Err() == nil {
		select {
		case <-m.overdue:
			m.mu.Lock()
			if m.state == nil || m.state.index < m.wanted {
				cancel(errProgressWanted)
			}
			m.wanted = 0
			m.mu.Unlock()
		case <-ctx.Done():
		}
	}
}

// apply takes the mirror, or the pending listing, to index.
func (s *mirrorSync) apply(u *mirrorUpdate, index uint64) {
	if l := s.pending; l != nil {
		u.providers.applyTo(&l.providers, nil, nil)
		u.consumers.applyTo(&l.consumers, nil, nil)
		l.index = index
		s.publishListing()
		return
	}
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	m.update(u, index)
}

// update changes the state and queues the calls of the handlers. The caller holds m.mu.
func (m *Mirror) update(u *mirrorUpdate, index uint64) {
	u.providers.applyTo(&m.state.providers, m.calls, m.opts.OnProvider)
	u.consumers.applyTo(&m.state.consumers, m.calls, m.opts.OnConsumer)
	m.state.index = index
	m.notify()
}

// publishListing replaces the mirror's content with the pending listing, if that is complete.
func (s *mirrorSync) publishListing() {
	m, l, old := s.m, s.pending, s.m.state
	if l.index < l.newest {
		return
	}
	if old == nil {
		old = newMirrorState()
	}
	u := mirrorUpdate{providers: old.providers.difference(&l.providers), consumers: old.consumers.difference(&l.consumers)}
	m.mu.Lock()
	defer m.mu.Unlock()
	s.pending, m.state, old.cluster = nil, old, l.cluster
	m.update(&u, l.index)
	m.report(nil)
	m.stopStaleTimer()
	m.armStaleTimer()
}

// setInSync records that the watch has caught up.
func (m *Mirror) setInSync() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopStaleTimer()
	m.report(nil)
}

func (m *Mirror) setStale(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopStaleTimer()
	m.report(err)
}

// report records why the mirror is stale, or nil. It tells OnSync if the error's code has
// changed. The caller holds m.mu.
func (m *Mirror) report(err error) {
	if CodeOf(err) != CodeOf(m.stale) || err != nil && !m.reported {
		m.calls.queueSync(m.opts.OnSync, err)
	}
	m.stale, m.reported = err, true
}

// startStaleTimer makes the mirror stale unless it catches up soon. A listing or a new connection
// reports no error before the client's timeout.
func (m *Mirror) startStaleTimer() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.armStaleTimer()
}

// armStaleTimer is startStaleTimer for a caller that holds m.mu.
func (m *Mirror) armStaleTimer() {
	if m.staleTimer != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(watchIdleTimeout, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.staleTimer != timer {
			return
		}
		if m.staleTimer = nil; m.stale == nil || !m.reported {
			m.report(errorf(wire.CodeNotReady, "", "the mirror has not caught up with the cluster for %v", watchIdleTimeout))
		}
	})
	m.staleTimer = timer
}

// stopStaleTimer is called with m.mu held.
func (m *Mirror) stopStaleTimer() {
	if m.staleTimer != nil {
		m.staleTimer.Stop()
		m.staleTimer = nil
	}
}
