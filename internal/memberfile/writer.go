package memberfile

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"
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
	f, err := os.CreateTemp(filepath.Dir(path), ".members-*")
	if err != nil {
		return err
	}
	// The directory's owner must be able to read what a command under sudo has written.
	_ = f.Chmod(0o644) // the directory is private, and some file systems have no modes
	// There is no sync, for which a short command would have to wait.
	err = errors.Join(json.NewEncoder(f).Encode(s), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
