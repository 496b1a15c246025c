package audit

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/fsm"
)

// Spare is a best-effort audit log: the node continues if it cannot be written. It
// then retries, and records the missing entries as a gap. It has the methods of a
// Writer, but only Flush returns errors.
type Spare struct {
	dir string
	o   Options
	// onStatus is called with the error when writing stops, and with nil when it
	// resumes.
	onStatus func(error)
	writer   atomic.Pointer[Writer] // nil while writing has stopped
	// needsGap is set if entries are missing that no gap line records yet.
	needsGap atomic.Bool
	// last is the index of the latest entry or snapshot that has been queued or dropped.
	last atomic.Uint64

	closeOnce sync.Once
	closing   chan struct{}
	loopDone  chan struct{} // closed when reopenLoop has returned
}

// The range of the backoff with which a Spare reopens its writer.
const (
	minReopenDelay = time.Second
	maxReopenDelay = time.Minute
)

// OpenSpare continues or starts the audit log in dir, as soon as that is possible.
// It ignores Options.Failed.
func OpenSpare(dir string, o Options, onStatus func(error)) *Spare {
	o.Failed = func(error) {} // reopenLoop handles failures
	s := &Spare{dir: dir, o: o, onStatus: onStatus, closing: make(chan struct{}), loopDone: make(chan struct{})}
	w, err := Open(dir, o)
	if err == nil {
		s.writer.Store(w)
	}
	go s.reopenLoop(w, err)
	return s
}

// reopenLoop reopens the writer after each failure, until Close.
func (s *Spare) reopenLoop(w *Writer, err error) {
	defer close(s.loopDone)
	for pause := minReopenDelay; ; pause = min(2*pause, maxReopenDelay) {
		if w != nil {
			select {
			case <-w.failed:
				err = w.cause
			case <-s.closing:
				return
			}
		}
		s.needsGap.Store(true)
		s.writer.Store(nil)
		s.onStatus(err)
		for {
			if w != nil { // the old writer may be stalled, and could still write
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
			pause = min(2*pause, maxReopenDelay)
		}
		s.writer.Store(w)
		s.onStatus(nil)
	}
}

// Note queues a request record, if the writer is open.
func (s *Spare) Note(r Record) {
	if w := s.writer.Load(); w != nil {
		w.Note(r)
	}
}

// Add queues an entry, if the writer is open.
func (s *Spare) Add(e Entry) error {
	if w := s.writerAfterGap(e.Index - 1); w == nil || w.Add(e) != nil {
		s.needsGap.Store(true)
	}
	s.last.Store(e.Index)
	return nil
}

// Restored records that a snapshot replaced the state up to index.
func (s *Spare) Restored(index uint64) error {
	s.needsGap.Store(true)
	s.writerAfterGap(index)
	s.last.Store(index)
	return nil
}

// RestoredView is like Writer.RestoredView, or like Restored while writing has stopped.
func (s *Spare) RestoredView(v *fsm.View) error {
	if w := s.writer.Load(); w != nil {
		_ = w.RestoredView(v) // reopenLoop handles the error
	}
	return s.Restored(v.Index)
}

// writerAfterGap records any missing entries up to index as a gap, and returns the
// writer. It returns nil if there is no working writer.
func (s *Spare) writerAfterGap(index uint64) *Writer {
	w := s.writer.Load()
	if w != nil && s.needsGap.Swap(false) && w.Restored(index) != nil {
		return nil
	}
	return w
}

// Sync is like Writer.Sync, but does nothing if the writer has failed or is behind.
func (s *Spare) Sync(index uint64) error {
	if w := s.writer.Load(); w != nil && !s.needsGap.Load() {
		_ = w.Sync(index) // reopenLoop handles the error
	}
	return nil
}

// Flush is like Writer.Flush. It records missing entries as a gap, and fails while writing has stopped.
func (s *Spare) Flush() error {
	w := s.writer.Load()
	if w == nil {
		return errBehind
	}
	if s.needsGap.Load() { // only writerAfterGap clears it, so that no entry can overtake the gap
		if err := w.Restored(s.last.Load()); err != nil {
			return err
		}
	}
	return w.Flush()
}

// Close writes the queued entries, waiting at most Options.Stall.
func (s *Spare) Close() error {
	s.closeOnce.Do(func() { close(s.closing) })
	select {
	case <-s.loopDone:
	case <-time.After(s.o.Stall): // the disk is stalled
		return nil
	}
	if w := s.writer.Load(); w != nil {
		_ = w.Close() // the next start writes the missing entries, or a gap
	}
	return nil
}
