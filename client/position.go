package client

import (
	"context"
	"strconv"
	"sync"
)

// ListPosition records which states of the cluster some reads have seen, so that a
// watch can continue from them without missing a change. See WithListPosition.
//
// The zero value is ready to use, and is safe for concurrent use. Use a new one for
// each listing.
type ListPosition struct {
	mu             sync.Mutex
	recorded       bool
	oldest, newest uint64
}

// WithListPosition records in p the position of every successful read that is made
// with the returned context, including each page of an iterator such as Providers or
// Consumers. To list and then watch, pass p.Cursor() as WatchOptions.After.
func WithListPosition(ctx context.Context, p *ListPosition) context.Context {
	return with(ctx, func(s *settings) { s.position = p })
}

// Cursor returns the value for WatchOptions.After: the position of the oldest read.
// Each page is a separate read, so the watch may repeat changes that later pages
// already showed. Cursor returns "" if no read has succeeded, and a watch then starts
// now. To wait for an object that may not exist yet, list it: an empty list has a position.
func (p *ListPosition) Cursor() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.recorded {
		return ""
	}
	return strconv.FormatUint(p.oldest, 10)
}

// Indexes returns the log indexes of the oldest and the newest state that was read. A
// copy that applies the watch's events to the listing is consistent once the watch has
// reached newest.
func (p *ListPosition) Indexes() (oldest, newest uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.oldest, p.newest
}

func (p *ListPosition) record(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.recorded || index < p.oldest {
		p.oldest = index
	}
	p.recorded, p.newest = true, max(p.newest, index)
}
