package logstore

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/sleep"
)

// scrubPause is how long Scrub sleeps between batches of entries.
const scrubPause = 10 * time.Millisecond

// Scrub reads and verifies every stable value and every entry, at no more than
// Options.ScrubPerSecond entries per second. If visit is not nil, Scrub calls it
// with the index of each valid entry, and stops if it returns an error. Raft may
// add and remove entries meanwhile.
//
// Scrub returns the first *CorruptError (after calling Options.OnFailure), the
// error from visit, ctx.Err(), ErrClosed, or nil at the end of the log. A lack of
// file descriptors is returned too, but is not passed to Options.OnFailure.
func (s *Store) Scrub(ctx context.Context, visit func(index uint64) error) error {
	// Check the structure first, without the library, which crashes on some
	// corruption.
	if err := s.scrubStructure(ctx); err != nil {
		return err
	}
	for _, key := range append([]string{string(headerKey)}, s.stableKeys()...) {
		if _, err := s.get(OpScrub, []byte(key)); err != nil {
			if errors.Is(err, raftboltdb.ErrKeyNotFound) { // the header is the only key that is not listed
				err = s.reportCorruptKey([]byte(key), "the header record is missing", nil)
			}
			return err
		}
	}
	batch, pause := s.opts.ScrubPerSecond/int(time.Second/scrubPause), scrubPause
	if batch == 0 {
		batch, pause = 1, time.Second/time.Duration(s.opts.ScrubPerSecond)
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()

	index, _ := s.Range()
	for done := 1; ; done++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		first, last := s.Range()
		if index = max(index, first); index == 0 || index > last {
			return nil
		}
		var l raft.Log
		switch err := s.getLog(OpScrub, index, &l); {
		case errors.Is(err, raft.ErrLogNotFound): // removed since the range was read
			continue
		case err != nil:
			return err
		}
		if visit != nil {
			if err := visit(index); err != nil {
				return err
			}
		}
		index++
		if done%batch == 0 {
			timer.Reset(pause)
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-timer.C:
			}
		}
	}
}

// structureChecker is an Inner that can check the consistency of its files while it
// is open and no write is in progress.
type structureChecker interface{ inspectOpen() error }

// structureCheckAttempts is how many times in a row the structure check must fail
// to count. The library creates segments in the background, so a check may see one
// half written.
const structureCheckAttempts = 4

func (s *Store) scrubStructure(ctx context.Context) error {
	inner, ok := s.inner.(structureChecker)
	if !ok {
		return nil
	}
	for try := 1; ; try++ {
		err := s.inspectOpen(inner)
		var corrupt *CorruptError
		switch {
		case err == nil:
			return nil
		case s.closed.Load():
			return ErrClosed
		case fault.IsOutOfFiles(err):
			return err
		case try < structureCheckAttempts:
		case errors.As(err, &corrupt):
			return s.watch.reportCorrupt(corrupt)
		default:
			return s.watch.reportCorrupt(&CorruptError{Path: s.path, Reason: "cannot read the database structure", Err: err})
		}
		if !sleep.For(ctx, time.Duration(try)*10*scrubPause) {
			return ctx.Err()
		}
	}
}

func (s *Store) inspectOpen(inner structureChecker) error {
	f := s.watch.begin(OpScrub)
	defer s.watch.end(f)
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.closed.Load() {
		return ErrClosed
	}
	return catchPanic(inner.inspectOpen)
}
