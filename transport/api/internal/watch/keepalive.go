package watch

import "time"

// Encoding a large change takes seconds, and meanwhile a watch can't send a mark: it would be ahead of that change, or
// tell a mirror that it has caught up. So a watch that has been silent for too long sends padding, which every parser skips.

const (
	// paddingDelay is longer than progressInterval, and shorter than the idle timeout of clients.
	paddingDelay = 4 * time.Second
	// maxPaddingTime limits the padding after an event, so that the clients of a node that hangs still leave it.
	maxPaddingTime = 2 * time.Minute
)

// The padding is white space before a line of JSON, or a comment between server-sent events.
var (
	jsonPadding = &segment{plain: []byte(" ")}
	ssePadding  = &segment{plain: []byte(":\n")}
)

// startPadding pads the stream during long silences, until stop is called.
func (w *watcher) startPadding() (stop func()) {
	w.beginWrite()
	defer w.endWrite()
	w.lastWrite = time.Now()
	var timer *time.Timer
	stopped := false
	timer = time.AfterFunc(paddingDelay, func() {
		w.beginWrite()
		defer w.endWrite()
		if !stopped {
			timer.Reset(w.pad())
		}
	})
	return func() {
		w.beginWrite()
		defer w.endWrite()
		stopped = true
		timer.Stop()
	}
}

func (w *watcher) beginWrite() { w.writing <- struct{}{} }

func (w *watcher) endWrite() { <-w.writing }

// pad sends padding if it is due, and returns when to try again. The caller holds w.writing.
func (w *watcher) pad() time.Duration {
	silence := time.Since(w.lastWrite)
	if silence < paddingDelay {
		return paddingDelay - silence
	}
	if w.midEvent || silence > maxPaddingTime {
		return paddingDelay
	}
	padding := jsonPadding
	if w.format.sse {
		padding = ssePadding
	}
	if w.writeChunk(w.bytesOf(padding), time.Now()) == nil {
		_ = w.conn.Flush() // the watch gets the same error from its own next write
	}
	return paddingDelay
}
