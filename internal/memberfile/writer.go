package memberfile

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/treenode/treenode/internal/atomicfile"
)

// Writer writes states in the background, one at a time. The zero value is ready, and safe for concurrent use.
type Writer struct {
	mu      sync.Mutex
	path    string
	pending *State
	done    chan struct{} // nil unless a goroutine writes
	started time.Time
}

// Save replaces the file, or removes it if s has no https address. It does not block. A state that is still
// waiting to be written is dropped.
func (w *Writer) Save(path string, s State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.path, w.pending = path, new(s.onlyHTTPS())
	if w.done == nil {
		w.done, w.started = make(chan struct{}), time.Now()
		go w.run()
	}
}

// Wait returns when all is written, or when writing has taken longer than limit.
func (w *Writer) Wait(limit time.Duration) {
	w.mu.Lock()
	done, started := w.done, w.started
	w.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(limit - time.Since(started)):
	}
}

// Flush waits for as long as a working file server may need.
func (w *Writer) Flush() { w.Wait(maxWait) }

func (w *Writer) run() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.pending != nil {
		path, s := w.path, *w.pending
		w.pending = nil
		w.mu.Unlock()
		if write(path, s) != nil { // a read-only home is no fault
			if old := Read(path).Cluster; old != "" && old != s.Cluster {
				MarkOutdated(path, old)
			}
		}
		w.mu.Lock()
	}
	close(w.done)
	w.done = nil
}

func write(path string, s State) error {
	if len(s.Members) == 0 && s.Preferred == "" {
		return Remove(path)
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	// The directory's owner must be able to read what a command under sudo has written, and a short command must not wait for a sync.
	return atomicfile.Publish(path, append(text, '\n'))
}
