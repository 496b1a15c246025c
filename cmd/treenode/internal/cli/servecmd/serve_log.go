package servecmd

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	maxQueuedLogBytes = 1 << 20
	logWriteTimeout   = 100 * time.Millisecond
	logExitTimeout    = time.Second
)

// logQueue keeps a stalled reader of the log from blocking the node. A line is normally written before Write
// returns, so that a crash loses none. If that takes too long, later lines are queued, and dropped once the queue is full.
type logQueue struct {
	out io.Writer
	// direct reports dropped lines. It writes to out, and not to the queue.
	direct hclog.Logger

	mu      sync.Mutex
	lines   [][]byte
	size    int // of lines, in bytes
	dropped int
	drained chan struct{} // closed when drain returns; nil if it is not running
	exitBy  time.Time     // set by flush
}

// Write implements io.Writer for one line. It never fails.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	if q.size < maxQueuedLogBytes {
		q.lines = append(q.lines, bytes.Clone(line))
		q.size += len(line)
	} else {
		q.dropped++
	}
	timeout := time.Until(q.exitBy)
	if q.drained == nil {
		q.drained = make(chan struct{})
		timeout = max(timeout, logWriteTimeout)
		go q.drain()
	}
	q.unlockAndWait(timeout)
	return len(line), nil
}

// flush waits for the queued lines before an exit. Later lines, such as the command's error, share its deadline.
func (q *logQueue) flush() {
	q.mu.Lock()
	q.exitBy = time.Now().Add(logExitTimeout)
	q.unlockAndWait(logExitTimeout)
}

// unlockAndWait releases q.mu, and waits until all lines are written or the timeout has passed.
func (q *logQueue) unlockAndWait(timeout time.Duration) {
	drained := q.drained
	q.mu.Unlock()
	if drained == nil || timeout <= 0 {
		return
	}
	select {
	case <-drained:
	case <-time.After(timeout):
	}
}

// drain writes lines until the queue is empty.
func (q *logQueue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 {
		lines, dropped := q.lines, q.dropped
		q.lines, q.size = nil, 0
		q.dropped = 0
		q.mu.Unlock()
		unreported := q.writeLines(lines, dropped)
		q.mu.Lock()
		q.dropped += unreported
	}
	close(q.drained)
	q.drained = nil
}

// writeLines writes lines, and then the number of dropped ones. If the output fails, it returns that number instead.
func (q *logQueue) writeLines(lines [][]byte, dropped int) (unreported int) {
	for i, line := range lines {
		if _, err := q.out.Write(line); err != nil {
			return dropped + len(lines) - i
		}
	}
	if dropped > 0 {
		q.direct.Warn("log lines were dropped, because the log was not read or could not be written", "count", dropped)
	}
	return 0
}
