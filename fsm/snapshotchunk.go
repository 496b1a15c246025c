package fsm

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// snapshotChunkSize is the read size. It also limits the extra memory that a corrupt length can cause.
// Records themselves have no size limit, since a provider may have any number of devices.
const snapshotChunkSize = 1 << 18

// chunkReader reads a snapshot in chunks and returns slices of them without copying. It hashes each
// chunk concurrently.
type chunkReader struct {
	from     io.Reader
	chunk    []byte
	offset   int // read position in chunk
	sum      *SnapshotSum
	runTask  tree.TaskRunner
	waitHash func() // waits until chunk has been hashed
}

func newChunkReader(from io.Reader, runTask tree.TaskRunner) *chunkReader {
	return &chunkReader{from: from, sum: NewSnapshotSum(), runTask: runTask, waitHash: func() {}}
}

// take returns the next n bytes, which are valid until the next call.
func (s *chunkReader) take(n uint64) ([]byte, error) {
	if n > uint64(len(s.chunk)-s.offset) { //nolint:gosec // never below 0
		if err := s.fill(n); err != nil {
			return nil, err
		}
	}
	b := s.chunk[s.offset : s.offset+int(n)] //nolint:gosec // it is there
	s.offset += len(b)
	return b, nil
}

// fill reads until at least n bytes are buffered.
func (s *chunkReader) fill(n uint64) error {
	s.waitHash()
	s.chunk, s.offset = append(s.chunk[:0], s.chunk[s.offset:]...), 0
	start := len(s.chunk)
	for uint64(len(s.chunk)) < n {
		have := len(s.chunk)
		s.chunk = slices.Grow(s.chunk, snapshotChunkSize)
		spare := s.chunk[have : have+snapshotChunkSize]
		read, err := io.ReadAtLeast(s.from, spare, int(min(n-uint64(have), snapshotChunkSize)))
		s.chunk = s.chunk[:have+read]
		if errors.Is(err, io.EOF) && have > 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("reading the snapshot: %w", err)
		}
	}
	fresh := s.chunk[start:]
	s.waitHash = s.runTask(func() { _, _ = s.sum.Write(fresh) }) // never fails
	return nil
}
