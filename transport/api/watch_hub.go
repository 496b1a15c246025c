package api

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/feed"
)

const (
	// pausePerWatch is how long the hub pauses after a round, per watch that it woke. Changes during
	// the pause are sent together. A write to a watch costs about a fifth of this.
	pausePerWatch = 100 * time.Microsecond
	// maxPauseFactor and maxBusyPause limit how far the pause grows under load; see hubPause.
	maxPauseFactor = 8
	maxBusyPause   = 250 * time.Millisecond
	// maxRoundEntries is roughly the most log entries that a round reads from the feed.
	maxRoundEntries = 2048
	// minHubPause is the shortest pause that is worth a timer.
	minHubPause = time.Millisecond
	// maxRoundBytes ends a round of encoding. maxQueuedBytes limits the queue of a slow reader; a
	// single chunk is always accepted.
	maxRoundBytes  = 1 << 20
	maxQueuedBytes = 128 << 10
)

// watchHub delivers changes to the watches that are up to date. One goroutine follows the feed, encodes
// each change once per format, and wakes only the watches that it affects. The goroutine runs only
// while there are subscribers.
//
// A watch that is behind reads the feed itself and subscribes once it has caught up.
type watchHub struct {
	node Node
	// delivered is the log index up to which all events have been queued. It advances only after they
	// are queued.
	delivered atomic.Uint64

	mu         sync.Mutex
	groups     map[watchFormat]*watchGroup
	byInterest map[interest][]*watchGroup
	// stop is closed when the last subscriber leaves. It is nil while there is none.
	stop chan struct{}
}

// watchGroup holds the subscriptions that share a format and so receive the same bytes.
type watchGroup struct {
	format watchFormat
	subs   []*subscription
	// lastMatched is the last log index for which matchingGroups returned this group.
	lastMatched uint64
	// The encoded events of the current round, and the offset at which each log entry ends.
	encoded bytes.Buffer
	ends    []entryEnd
}

type entryEnd struct {
	index  uint64
	offset int
}

// subscription queues encoded events for one watch.
type subscription struct {
	group    *watchGroup
	position int // index in group.subs
	// startIndex is the last log index that the watch had when it subscribed.
	startIndex uint64
	ready      chan struct{} // capacity 1

	mu     sync.Mutex
	chunks [][]byte // shared between subscriptions; read-only
	bytes  int
	// queuedAfter is the log index before that of the first chunk's first event.
	queuedAfter uint64
	// closed means that nothing more is queued. All events up to the log index closedAt were.
	closed   bool
	closedAt uint64
}

func newWatchHub(node Node) *watchHub {
	return &watchHub{node: node, groups: map[watchFormat]*watchGroup{}, byInterest: map[interest][]*watchGroup{}}
}

// subscribe adds a watch that has everything up to the index sent; applied is the node's applied index.
// It returns nil if the hub is already past sent, so that the watch must catch up first.
func (h *watchHub) subscribe(f watchFormat, sent, applied uint64) *subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.stop == nil:
		h.delivered.Store(min(sent, applied))
		h.stop = make(chan struct{})
		go h.run(h.stop)
	case h.delivered.Load() > sent:
		return nil
	}
	g := h.groups[f]
	if g == nil {
		g = &watchGroup{format: f}
		h.groups[f] = g
		h.byInterest[f.filter.interest()] = append(h.byInterest[f.filter.interest()], g)
	}
	s := &subscription{group: g, position: len(g.subs), startIndex: sent, ready: make(chan struct{}, 1)}
	g.subs = append(g.subs, s)
	return s
}

// unsubscribe closes a subscription. Its queued chunks can still be drained.
func (h *watchHub) unsubscribe(s *subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.remove(s, h.delivered.Load())
}

// remove closes a subscription that has received everything up to index. The caller must hold h.mu.
func (h *watchHub) remove(s *subscription, index uint64) {
	if !s.close(max(index, s.startIndex)) {
		return
	}
	g := s.group
	last := len(g.subs) - 1
	g.subs[s.position], g.subs[last].position = g.subs[last], s.position
	g.subs[last] = nil
	if g.subs = g.subs[:last]; last > 0 {
		return
	}
	delete(h.groups, g.format)
	key := g.format.filter.interest()
	for i, other := range h.byInterest[key] {
		if other == g {
			h.byInterest[key] = append(h.byInterest[key][:i:i], h.byInterest[key][i+1:]...)
		}
	}
	if len(h.byInterest[key]) == 0 {
		delete(h.byInterest, key)
	}
	if len(h.groups) == 0 {
		close(h.stop)
		h.stop = nil
	}
}

// run delivers changes until stop is closed.
func (h *watchHub) run(stop <-chan struct{}) {
	// Poll as well, because a node that has failed reports it only when queried.
	poll, pause := time.NewTicker(progressInterval), time.NewTimer(0)
	defer poll.Stop()
	defer pause.Stop()
	for {
		start := time.Now()
		page, err := h.readRound()
		woken, caughtUp := h.deliver(stop, page, err)
		if remaining := hubPause(woken, page, caughtUp) - time.Since(start); remaining > minHubPause {
			pause.Reset(remaining)
			select {
			case <-pause.C:
			case <-stop:
				return
			}
		}
		if !caughtUp {
			continue
		}
		select {
		case <-page.More:
		case <-poll.C:
		case <-stop:
			return
		}
	}
}

// readRound returns the changes that have not been delivered, joining several pages of the feed.
func (h *watchHub) readRound() (feed.Page, error) {
	page, err := h.node.Changes(h.delivered.Load())
	for err == nil && page.More == nil && len(page.Entries) < maxRoundEntries {
		earlier := page.Entries
		page, err = h.node.Changes(page.Reached)
		page.Entries = append(earlier, page.Entries...)
	}
	return page, err
}

// hubPause returns the pause after a round. Many changes in a round mean that writers are busy. The pause
// then grows, so that each write to a watch carries more events. It depends on this round alone, so the
// first lone change after the load restores the short pause.
func hubPause(woken int, page feed.Page, caughtUp bool) time.Duration {
	pause := time.Duration(woken) * pausePerWatch
	if !caughtUp {
		return pause
	}
	changes := 0
	for i := range page.Entries {
		changes += len(page.Entries[i].Results)
	}
	return max(pause, min(pause*time.Duration(min(changes/2, maxPauseFactor)), maxBusyPause))
}

// deliver queues the events of a page. It returns the number of watches woken, and whether the hub has
// caught up with the feed.
func (h *watchHub) deliver(stop <-chan struct{}, page feed.Page, err error) (woken int, caughtUp bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stop != stop {
		return 0, true // all subscribers of this goroutine have left
	}
	var round []*watchGroup
	reached := page.Reached
	if err == nil {
		round, reached, err = h.encodePage(page)
	}
	if err != nil { // each watch gets the error when it reads the feed itself
		for _, g := range h.groups {
			for _, s := range slices.Backward(g.subs) {
				h.remove(s, h.delivered.Load())
			}
		}
		return 0, true
	}
	for _, g := range round {
		woken += len(g.subs)
		encoded, ends := g.encoded.Bytes(), g.ends
		g.encoded, g.ends = bytes.Buffer{}, nil
		for _, s := range slices.Backward(g.subs) {
			if !s.enqueue(encoded, ends) {
				h.remove(s, h.delivered.Load()) // too slow; it catches up on its own
			}
		}
	}
	h.delivered.Store(reached)
	return woken, page.More != nil && reached == page.Reached
}

// encodePage encodes the entries of a page for the groups that they affect. It returns those groups and
// the last log index that it covered.
func (h *watchHub) encodePage(page feed.Page) (round []*watchGroup, reached uint64, err error) {
	size := 0
	for i := range page.Entries {
		if size > maxRoundBytes {
			return round, page.Entries[i-1].Index, nil
		}
		e := &watchEntry{Entry: &page.Entries[i]}
		for _, g := range h.matchingGroups(e) {
			before := g.encoded.Len()
			if err := g.format.encodeEntry(&g.encoded, e); err != nil {
				return nil, 0, err
			}
			if g.encoded.Len() == before {
				continue
			}
			if size += g.encoded.Len() - before; before == 0 {
				round = append(round, g)
			}
			g.ends = append(g.ends, entryEnd{e.Index, g.encoded.Len()})
		}
	}
	return round, page.Reached, nil
}

// matchingGroups returns the groups that a log entry may affect.
func (h *watchHub) matchingGroups(e *watchEntry) []*watchGroup {
	var all []*watchGroup
	for i := range e.Results {
		for key := range interests(e.Results[i].Touched) {
			for _, g := range h.byInterest[key] {
				if g.lastMatched != e.Index {
					g.lastMatched = e.Index
					all = append(all, g)
				}
			}
		}
	}
	return all
}

// enqueue queues a round's events, skipping those that the watch already has. It returns false if the
// queue is full.
func (s *subscription) enqueue(encoded []byte, ends []entryEnd) bool {
	skip, first := 0, uint64(0)
	for _, e := range ends {
		if e.index > s.startIndex {
			first = e.index
			break
		}
		skip = e.offset
	}
	if encoded = encoded[skip:]; len(encoded) == 0 {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.chunks) > 0 && s.bytes+len(encoded) > maxQueuedBytes {
		return false
	}
	if len(s.chunks) == 0 {
		s.queuedAfter = first - 1
	}
	s.chunks, s.bytes = append(s.chunks, encoded), s.bytes+len(encoded)
	s.wake()
	return true
}

func (s *subscription) wake() {
	select {
	case s.ready <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// close marks the subscription as complete up to index. It returns false if it was already closed.
func (s *subscription) close(index uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.closed, s.closedAt = true, index
	s.wake()
	return true
}

// backlog is what a subscription had queued.
type backlog struct {
	chunks [][]byte
	// after is the log index from which the feed has the same events again. It is set if there are chunks,
	// or closed is true.
	after uint64
	// If closed is true, the chunks are the last ones and cover the log up to closedAt.
	closed   bool
	closedAt uint64
}

// drain removes and returns the queued chunks.
func (s *subscription) drain() backlog {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := backlog{chunks: s.chunks, after: s.queuedAfter, closed: s.closed, closedAt: s.closedAt}
	if len(s.chunks) == 0 {
		b.after = s.closedAt
	}
	s.chunks, s.bytes = nil, 0
	return b
}

// progress returns the log index up to which the watch has received everything. It returns false if
// chunks are queued or the subscription is closed.
func (h *watchHub) progress(s *subscription) (uint64, bool) {
	index := h.delivered.Load() // load first: everything up to this index is already queued
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(index, s.startIndex), len(s.chunks) == 0 && !s.closed
}
