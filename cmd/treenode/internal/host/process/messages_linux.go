package process

import (
	"bytes"
	"io"
	"sync"
)

const (
	messagePrefix = "treenode: "
	// maxQueuedMessages is how many messages wait for a blocked reader. Further ones are dropped.
	maxQueuedMessages = 256
)

// messageWriter writes to standard error. Between unblock and flush it only queues, so that a full
// pipe or Ctrl-S cannot delay a renewal or the end of a job. It is safe for concurrent use.
type messageWriter struct {
	out io.Writer

	mu      sync.Mutex
	queue   chan []byte // nil while writes block
	drained chan struct{}
	pending int // messages that are queued or being written
}

// Write implements io.Writer.
func (w *messageWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	if w.queue == nil {
		w.mu.Unlock()
		return w.out.Write(b)
	}
	defer w.mu.Unlock()
	select {
	case w.queue <- bytes.Clone(b):
		w.pending++
	default:
	}
	return len(b), nil
}

func (w *messageWriter) print(text string) {
	_, _ = w.Write([]byte(messagePrefix + text + "\n")) // there is nowhere else to report to
}

func (w *messageWriter) unblock() {
	queue, drained := make(chan []byte, maxQueuedMessages), make(chan struct{})
	go func() {
		defer close(drained)
		for b := range queue {
			_, _ = w.out.Write(b) // there is nowhere else to report to
			w.mu.Lock()
			w.pending--
			w.mu.Unlock()
		}
	}()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue, w.drained = queue, drained
}

// hasPending reports whether a queued message has yet to be written. Unlike flush, it does not wait for the reader.
func (w *messageWriter) hasPending() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pending > 0
}

// flush returns when all queued messages have been written.
func (w *messageWriter) flush() {
	w.mu.Lock()
	queue, drained := w.queue, w.drained
	w.queue = nil
	w.mu.Unlock()
	if queue != nil {
		close(queue)
		<-drained
	}
}
