package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
)

// SnapshotSum verifies a snapshot's magic and trailing SHA-256 as a stream, without building the state.
// Use it when storing or sending a snapshot; ReadSnapshot checks everything else.
type SnapshotSum struct {
	sum    hash.Hash
	header []byte
	tail   []byte // the last bytes seen, not yet hashed because they may be the checksum
}

// NewSnapshotSum returns an empty SnapshotSum.
func NewSnapshotSum() *SnapshotSum { return &SnapshotSum{sum: sha256.New()} }

// Write implements io.Writer. It never fails.
func (s *SnapshotSum) Write(b []byte) (int, error) {
	if missing := len(snapshotMagic) - len(s.header); missing > 0 {
		s.header = append(s.header, b[:min(missing, len(b))]...)
	}
	n := len(b)
	if over := len(s.tail) + n - sha256.Size; over > 0 {
		old := min(over, len(s.tail))
		s.sum.Write(s.tail[:old])
		s.tail = append(s.tail[:0], s.tail[old:]...)
		s.sum.Write(b[:over-old])
		b = b[over-old:]
	}
	s.tail = append(s.tail, b...)
	return n, nil
}

// Check returns nil if the bytes written are a complete snapshot. The error wraps ErrSnapshot.
func (s *SnapshotSum) Check() error {
	switch {
	case string(s.header) != snapshotMagic:
		return fmt.Errorf("%w: the snapshot header is missing", ErrSnapshot)
	case !bytes.Equal(s.tail, s.sum.Sum(nil)):
		return fmt.Errorf("%w: its SHA-256 checksum does not match its contents", ErrSnapshot)
	}
	return nil
}
