package audit

import (
	"sync"
	"sync/atomic"
	"time"
)

// Spare is the audit of a node that goes on without it: where it can't be written, it is
// tried again, and a gap says which entries are missing. Its methods are those of a
// Writer, but none returns an error.
type Spare struct {
	dir string
	o   Options
	// tell is told why nothing is written, and nil once it is again.
	tell   func(error)
	writer atomic.Pointer[Writer] // nil while nothing is written
	// behind is whether entries are missing that no gap tells of yet.
	behind atomic.Bool

	closeOnce sync.Once
	closing   chan struct{}
	kept      chan struct{} // closed when nobody opens it any more
}

// How long a Spare waits before it tries again, from the first time on.
const (
	spareRetry    = time.Second
	spareRetryMax = time.Minute
)

// OpenSpare continues the audit in a directory, or begins one, as soon as that can be.
// Options.Failed is not asked for.
func OpenSpare(dir string, o Options, tell func(error)) *Spare {
	o.Failed = func(error) {} // keep sees it
	s := &Spare{dir: dir, o: o, tell: tell, closing: make(chan struct{}), kept: make(chan struct{})}
	w, err := Open(dir, o)
	if err == nil {
		s.writer.Store(w)
	}
	go s.keep(w, err)
	return s
}

// keep opens the audit again whenever it failed, until it closes.
func (s *Spare) keep(w *Writer, err error) {
	defer close(s.kept)
	for pause := spareRetry; ; pause = min(2*pause, spareRetryMax) {
		if w != nil {
			select {
			case <-w.failed:
				err = w.cause
			case <-s.closing:
				return
			}
		}
		s.behind.Store(true)
		s.writer.Store(nil)
		s.tell(err)
		for {
			if w != nil { // it may hang, and write then
				select {
				case <-w.done:
				case <-s.closing:
					return
				}
			}
			select {
			case <-time.After(pause):
			case <-s.closing:
				return
			}
			if w, err = Open(s.dir, s.o); err == nil {
				break
			}
			pause = min(2*pause, spareRetryMax)
		}
		s.writer.Store(w)
		s.tell(nil)
	}
}

// Note has a request written, if that can be.
func (s *Spare) Note(r Record) {
	if w := s.writer.Load(); w != nil {
		w.Note(r)
	}
}

// Add has an entry written, if that can be.
func (s *Spare) Add(e Entry) error {
	if w := s.caughtUp(e.Index - 1); w == nil || w.Add(e) != nil {
		s.behind.Store(true)
	}
	return nil
}

// Restored notes that a snapshot replaced what was before, up to an index.
func (s *Spare) Restored(index uint64) error {
	s.behind.Store(true)
	s.caughtUp(index)
	return nil
}

// caughtUp returns the writer after a gap says what is missing up to an index, nil if
// there is none.
func (s *Spare) caughtUp(index uint64) *Writer {
	w := s.writer.Load()
	if w != nil && s.behind.Swap(false) && w.Restored(index) != nil {
		return nil
	}
	return w
}

// Sync is Writer.Sync, as far as anything is written.
func (s *Spare) Sync(index uint64) error {
	if w := s.writer.Load(); w != nil && !s.behind.Load() {
		_ = w.Sync(index) // keep sees why
	}
	return nil
}

// Close writes what was added, and waits for it for Options.Stall at most.
func (s *Spare) Close() error {
	s.closeOnce.Do(func() { close(s.closing) })
	select {
	case <-s.kept:
	case <-time.After(s.o.Stall): // the disk hangs
		return nil
	}
	if w := s.writer.Load(); w != nil {
		_ = w.Close() // what is missing is written by the next start, or a gap
	}
	return nil
}
