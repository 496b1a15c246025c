package raftfix

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/pace"
)

const (
	// minWindow is how many messages a follower holds: one that it flushes, and the next.
	minWindow = 2
	// maxWindow limits the messages in flight on a pipeline.
	maxWindow = 16
)

// window limits the messages in flight on a pipeline to those that the network holds, plus minWindow.
// A follower flushes once for each message, so a slow one must get fewer and larger messages.
// One goroutine calls sent, and another calls answered.
type window struct {
	size     atomic.Int64
	inFlight chan int64 // for each message, how many were in flight once it was sent
	freed    chan struct{}
}

func newWindow() *window {
	w := &window{inFlight: make(chan int64, maxWindow), freed: make(chan struct{}, 1)}
	w.size.Store(minWindow)
	return w
}

// sent counts a message, and blocks until the next may follow. Raft builds that message afterwards,
// from all entries that have arrived meanwhile. After an error, sent must not be called again.
func (w *window) sent(closed <-chan struct{}) error {
	w.inFlight <- int64(len(w.inFlight)) + 1
	for int64(len(w.inFlight)) >= w.size.Load() {
		select {
		case <-w.freed:
		case <-closed:
			return raft.ErrPipelineShutdown
		}
	}
	return nil
}

// answered records a response. The network holds the same part of the messages in flight as it took
// of this message's time.
func (w *window) answered(entries int, took, roundTrip time.Duration) {
	used := <-w.inFlight
	switch {
	case roundTrip < pace.MinRoundTrip:
		w.size.Store(minWindow)
	case entries > 0:
		onNetwork := float64(used) * float64(roundTrip) / float64(max(took, roundTrip))
		if took >= 2*roundTrip { // the follower is the limit, and would only queue a further message
			onNetwork = math.Floor(onNetwork)
		}
		size := min(minWindow+int64(math.Round(onNetwork)), maxWindow)
		if queued := used > size; queued || size > w.size.Load() { // a lack of entries does not shrink the window
			w.size.Store(size)
		}
	}
	select {
	case w.freed <- struct{}{}:
	default:
	}
}
