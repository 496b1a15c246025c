package api

import (
	"bytes"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxWatches limits concurrent watches per node.
	maxWatches = 4096
	// progressInterval is how often an idle watch receives the node's current cursor. It is shorter
	// than the idle timeouts of clients and proxies.
	progressInterval = 3 * time.Second
	// watchChunkTimeout limits the time to write one chunk. A slower client is disconnected and can
	// resume from its last cursor.
	watchChunkTimeout = 10 * time.Second
	// watchChunkBytes is the size of one write to a watch that is catching up.
	watchChunkBytes = 128 << 10
	// maxCatchUpTime is how long a watch that is behind sends before it checks for shutdown.
	maxCatchUpTime = time.Second

	mediaTypeJSONLines = "application/jsonl"
	mediaTypeSSE       = "text/event-stream"
)

func watchRoutes() []route {
	return []route{{
		method: http.MethodGet, path: "/v1/watch", query: []string{"after", "below", "project", "consumer", "kinds", "objects"},
		action: policy.ReadProviders, response: wire.Event{}, streams: true, serve: (*call).watch,
	}}
}

// watcher serves one watch request.
type watcher struct {
	c         *call
	format    watchFormat
	sentIndex uint64        // last log index sent; not updated while sub is set
	sub       *subscription // nil while catching up
	caller    *recheck
	// midEvent is set if the last write may have ended inside an event.
	midEvent bool
	// ending is set once the caller may no longer watch. Only the reason is still written.
	ending bool
	// leaderlessTicks counts consecutive progress ticks without a known leader.
	leaderlessTicks int
	conn            *http.ResponseController
	deadlineSetAt   time.Time // when the write deadline was last set
}

// watch streams the changes after a cursor.
func (c *call) watch() (response, error) {
	w := &watcher{c: c, caller: c.newRecheck(), conn: http.NewResponseController(c.out)}
	w.format.clusterID, w.format.sse = c.s.node.Status().ClusterID, strings.Contains(c.r.Header.Get("Accept"), mediaTypeSSE)
	view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	if err != nil {
		return response{}, err
	}
	if w.format.filter, err = c.eventFilter(view); err != nil {
		return response{}, err
	}
	after := c.query.Get("after")
	if after == "" {
		after = c.r.Header.Get("Last-Event-Id") // sent by browsers when they reconnect
	}
	w.sentIndex = view.Index
	if after != "" {
		if w.sentIndex, err = w.parseCursor(after); err != nil {
			return response{}, err
		}
	}
	page, err := c.s.node.Changes(w.sentIndex)
	if err != nil {
		return response{}, feedError(err)
	}
	// The linearizable read covers every index that any node has sent. A watch from a later index would
	// silently miss all changes until the log reached it.
	if lastIndex := max(view.Index, page.Applied); w.sentIndex > lastIndex {
		return response{}, reject(wire.CodeChangesGone, "after", "the log has %d entries, not %d: the index belongs to another cluster; list again", lastIndex, w.sentIndex)
	}
	c.out.Header().Set("X-Accel-Buffering", "no") // otherwise nginx and similar proxies buffer the events
	media := mediaTypeJSONLines
	if w.format.sse {
		media = mediaTypeSSE
	}
	if c.out.isHead {
		return response{mediaType: media, direct: func() error { return nil }}, nil
	}
	select {
	case c.s.watchSlots <- struct{}{}:
	default:
		return response{}, reject(wire.CodeBusy, "", "this node already has %d watches", cap(c.s.watchSlots))
	}
	return response{mediaType: media, direct: func() error {
		defer func() { <-c.s.watchSlots }()
		for {
			switch err := w.run(); {
			case errors.Is(err, errRightsLost):
				return nil
			case !errors.Is(err, errFewerRights):
				return err
			}
		}
	}}, nil
}

// parseCursor parses a cursor, or the plain index from a list response.
func (w *watcher) parseCursor(text string) (uint64, error) {
	clusterID, number, hasCluster := strings.Cut(text, ":")
	if !hasCluster {
		clusterID, number = w.format.clusterID, text
	}
	index, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return 0, reject(wire.CodeInvalid, "after", "%q is neither a cursor nor a log index", excerpt(text))
	}
	if clusterID != w.format.clusterID {
		return 0, reject(wire.CodeChangesGone, "after", "the cursor belongs to another cluster: list again")
	}
	return index, nil
}

// feedError converts feed.ErrGone to an API error. Other errors are returned unchanged.
func feedError(err error) error {
	if errors.Is(err, feed.ErrGone) {
		return reject(wire.CodeChangesGone, "after", "some changes since then are not kept any more: list again")
	}
	return err
}

func (w *watcher) run() error {
	start, ticker := time.Now(), time.NewTicker(progressInterval)
	defer ticker.Stop()
	defer w.unsubscribe()
	if err := w.write(wire.Event{Cursor: w.format.cursor(w.sentIndex)}); err != nil { // confirms that the watch has started
		return err
	}
	for {
		if w.caller.due() {
			if err := w.checkRights(); err != nil {
				return err
			}
		}
		var ready <-chan struct{}
		if w.sub == nil {
			page, err := w.c.s.node.Changes(w.sentIndex)
			if err != nil {
				return w.write(wire.Event{Error: wireError(feedError(err))})
			}
			if err := w.catchUp(page); err != nil {
				return err
			}
			if ready = page.More; ready == nil || w.sentIndex < page.Reached {
				// Under load a watch may never catch up.
				if time.Since(start) > maxCatchUpTime {
					select {
					case <-w.c.s.shutdown:
						return nil
					default:
					}
				}
				continue
			}
			w.sub = w.c.s.hub.subscribe(w.format, w.sentIndex, page.Applied)
		}
		if w.sub != nil {
			ready = w.sub.ready
		}
		select {
		case <-ready:
			if err := w.sendPending(); err != nil {
				return err
			}
		case <-ticker.C:
			if w.isolated() {
				return nil
			}
			if err := w.sendProgress(); err != nil {
				return err
			}
		case <-w.c.out.clientGone:
			return nil
		case <-w.c.s.shutdown:
			return nil // the client resumes on another node
		}
	}
}

// catchUp sends a page of changes to a watch that is not subscribed yet. It stops early after
// maxCatchUpTime.
func (w *watcher) catchUp(page feed.Page) error {
	chunk := catchUpBuffers.Get().(*[watchChunkBytes]byte) //nolint:errcheck // the pool holds nothing else
	defer catchUpBuffers.Put(chunk)
	filled, reached, start, matched := 0, page.Reached, time.Now(), false
	for i := range page.Entries {
		if i > 0 && time.Since(start) > maxCatchUpTime {
			reached = page.Entries[i-1].Index
			break
		}
		encoded, err := w.c.s.eventCache.encode(w.format, &page.Entries[i])
		if err != nil {
			return err
		}
		matched = matched || len(encoded) > 0
		for len(encoded) > 0 {
			n := copy(chunk[filled:], encoded)
			if encoded, filled = encoded[n:], filled+n; filled < len(chunk) {
				break
			}
			if err := w.writeChunks(chunk[:]); err != nil {
				return err
			}
			filled = 0
		}
	}
	if matched {
		if err := w.send(chunk[:filled]); err != nil {
			return err
		}
	}
	w.sentIndex = reached
	return nil
}

// catchUpBuffers holds the buffers of catchUp, which under load runs thousands of times a second.
var catchUpBuffers = sync.Pool{New: func() any { return new([watchChunkBytes]byte) }}

// sendPending sends the subscription's queued chunks, and drops the subscription if it is closed.
func (w *watcher) sendPending() error {
	if w.sub == nil {
		return nil
	}
	queued := w.sub.drain()
	if queued.closed {
		w.sub, w.sentIndex = nil, queued.closedAt
	}
	err := w.send(queued.chunks...)
	if errors.Is(err, errFewerRights) {
		w.sentIndex = queued.after
	}
	return err
}

// sendProgress sends the current cursor, unless events are pending.
func (w *watcher) sendProgress() error {
	index, idle := w.sentIndex, true
	if w.sub != nil {
		index, idle = w.c.s.hub.progress(w.sub)
	}
	if !idle {
		return nil
	}
	return w.write(wire.Event{Cursor: w.format.cursor(index)})
}

// isolated reports whether the node has had no leader for longer than an election takes. Other nodes
// may then be far ahead, and the client must not conclude that nothing has changed. Ending the watch
// makes it resume on a node that has a leader, or learn that none has.
func (w *watcher) isolated() bool {
	if w.c.s.node.Status().LeaderID != "" {
		w.leaderlessTicks = 0
		return false
	}
	w.leaderlessTicks++
	return w.leaderlessTicks > 1
}

// unsubscribe leaves the hub. Queued chunks remain for sendPending.
func (w *watcher) unsubscribe() {
	if w.sub != nil {
		w.c.s.hub.unsubscribe(w.sub)
	}
}

func (w *watcher) write(e wire.Event) error {
	var b bytes.Buffer
	if err := w.format.encodeEvent(&b, e); err != nil {
		return err
	}
	return w.send(b.Bytes())
}

// send writes the chunks and flushes.
func (w *watcher) send(chunks ...[]byte) error {
	if len(chunks) == 0 {
		return nil
	}
	if err := w.writeChunks(chunks...); err != nil {
		return err
	}
	w.midEvent = false
	if err := w.conn.Flush(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// writeChunks writes the chunks. Unless they are small, each write waits for its turn. It then has at
// least watchChunkTimeout. The caller's rights are checked first, and again after each wait.
func (w *watcher) writeChunks(chunks ...[]byte) error {
	size, checked := 0, false
	for _, chunk := range chunks {
		size += len(chunk)
	}
	for _, rest := range chunks {
		for len(rest) > 0 {
			chunk := rest[:min(len(rest), watchChunkBytes)]
			rest = rest[len(chunk):]
			if size > maxUnpacedBytes {
				w.c.s.pacer.wait(len(chunk), w.c.out.clientGone)
				checked = false
			}
			if !checked && !w.ending {
				if err := w.checkRights(); err != nil {
					return err
				}
				checked = true
			}
			if now := time.Now(); now.Sub(w.deadlineSetAt) > watchChunkTimeout/10 {
				// The error is ignored: a writer that is not a connection needs no deadline.
				_ = w.conn.SetWriteDeadline(now.Add(watchChunkTimeout + watchChunkTimeout/10))
				w.deadlineSetAt = now
			}
			if _, err := w.c.out.Write(chunk); err != nil {
				return err
			}
			w.midEvent = true
		}
	}
	return nil
}
