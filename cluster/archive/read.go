package archive

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Content describes an archive that has been read.
type Content struct {
	Header
	Footer
	// Bytes is the size of the whole archive.
	Bytes int64 `json:"bytes"`
}

// Verify reads a whole archive and checks its checksums and those of the snapshot,
// without building the state, in constant memory. An error about the content wraps
// ErrCorrupt or ErrVersion; any other comes from the reader.
func Verify(from io.Reader) (Content, error) {
	r := newReader(from)
	c, err := r.readArchive(func(snapshot io.Reader) error {
		sum := fsm.NewSnapshotSum()
		if _, err := io.Copy(sum, snapshot); err != nil {
			return err
		}
		return sum.Check()
	})
	return c, r.classify(err)
}

// Read is like Verify, but also returns the state, after checking its invariants
// and that it matches the header.
func Read(from io.Reader) (Content, *fsm.View, error) {
	r := newReader(from)
	var v *fsm.View
	c, err := r.readArchive(func(snapshot io.Reader) (err error) {
		v, err = fsm.ReadSnapshot(snapshot, tree.RunInline)
		return err
	})
	if err == nil {
		err = c.check(v)
	}
	if err != nil {
		return c, nil, r.classify(err)
	}
	return c, v, nil
}

// Is reports whether prefix is the start of an archive.
func Is(prefix []byte) bool { return bytes.HasPrefix(prefix, []byte(magic)) }

// check verifies the state's invariants, and compares it with the header and
// footer.
func (c Content) check(v *fsm.View) error {
	if err := v.Tree.Check(); err != nil {
		return err
	}
	actual := HeaderOf(v)
	digest := v.Digest()
	for _, f := range []struct{ what, declared, actual string }{
		{"index", fmt.Sprint(c.Index), fmt.Sprint(actual.Index)},
		{"revision", fmt.Sprint(c.Revision), fmt.Sprint(actual.Revision)},
		{"number of providers", fmt.Sprint(c.Providers), fmt.Sprint(actual.Providers)},
		{"number of consumers", fmt.Sprint(c.Consumers), fmt.Sprint(actual.Consumers)},
		{"digest", c.Digest, hex.EncodeToString(digest[:])},
	} {
		if f.declared != f.actual {
			return fmt.Errorf("the archive's metadata gives the %s as %s, but its state has %s", f.what, f.declared, f.actual)
		}
	}
	return nil
}

// reader hashes the data that it reads, and remembers a failure of the source.
type reader struct {
	source    io.Reader
	in        *bufio.Reader
	sum       hash.Hash
	bytes     int64
	sourceErr error
}

func newReader(from io.Reader) *reader {
	r := &reader{source: from, sum: sha256.New()}
	r.in = bufio.NewReaderSize(sourceReader{r}, 64<<10)
	return r
}

// sourceReader records any error of the source other than io.EOF.
type sourceReader struct{ *reader }

// Read implements io.Reader.
func (s sourceReader) Read(b []byte) (int, error) {
	n, err := s.source.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		s.sourceErr = err
	}
	return n, err
}

// classify distinguishes a corrupt archive from one that could not be read.
func (r *reader) classify(err error) error {
	switch {
	case err == nil, errors.Is(err, ErrVersion):
		return err
	case r.sourceErr != nil:
		return fmt.Errorf("reading the archive: %w", r.sourceErr)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: it is truncated after %d bytes", ErrCorrupt, r.bytes)
	}
	return fmt.Errorf("%w: %w", ErrCorrupt, err)
}

func (r *reader) readFull(b []byte) error {
	n, err := io.ReadFull(r.in, b)
	r.bytes += int64(n)
	r.sum.Write(b[:n])
	return err
}

func (r *reader) readLength(what string, limit uint32) (uint32, error) {
	var b [4]byte
	if err := r.readFull(b[:]); err != nil {
		return 0, err
	}
	n := binary.BigEndian.Uint32(b[:])
	if n > limit {
		return 0, fmt.Errorf("the archive's %s has %d bytes, over the limit of %d", what, n, limit)
	}
	return n, nil
}

func (r *reader) readJSON(what string, into any) error {
	n, err := r.readLength(what, maxRecordBytes)
	if err != nil {
		return err
	}
	b := make([]byte, n)
	if err := r.readFull(b); err != nil {
		return err
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("cannot parse the archive's %s: %w", what, err)
	}
	return nil
}

// readArchive reads the whole archive. readSnapshot must consume the entire
// snapshot.
func (r *reader) readArchive(readSnapshot func(snapshot io.Reader) error) (Content, error) {
	var c Content
	prefix := make([]byte, len(magic)+1)
	if err := r.readFull(prefix[:len(magic)]); err != nil {
		return c, err
	}
	if !Is(prefix) {
		return c, errors.New("the file does not start with an archive header")
	}
	if err := r.readFull(prefix[len(magic):]); err != nil {
		return c, err
	}
	if v := prefix[len(magic)]; v != version {
		return c, fmt.Errorf("%w: it has version %d, but this program reads version %d", ErrVersion, v, version)
	}
	if err := r.readJSON("header", &c.Header); err != nil {
		return c, err
	}
	p := &chunkReader{r: r}
	if err := readSnapshot(p); err != nil {
		return c, err
	}
	if !p.ended {
		return c, errors.New("there is unexpected data after the end of the snapshot")
	}
	if err := r.readJSON("footer", &c.Footer); err != nil {
		return c, err
	}
	if c.SnapshotBytes != p.bytes {
		return c, fmt.Errorf("the snapshot has %d bytes, but the archive's footer says %d", p.bytes, c.SnapshotBytes)
	}
	want := r.sum.Sum(nil)
	have := make([]byte, sha256.Size)
	if err := r.readFull(have); err != nil {
		return c, err
	}
	if !bytes.Equal(want, have) {
		return c, errors.New("the SHA-256 checksum does not match the contents")
	}
	c.Bytes = r.bytes
	switch _, err := r.in.ReadByte(); {
	case err == nil:
		return c, errors.New("there is unexpected data after the end of the archive")
	case !errors.Is(err, io.EOF):
		return c, err
	}
	return c, nil
}

// chunkReader reads the snapshot from an archive's chunks.
type chunkReader struct {
	r         *reader
	remaining uint32 // in the current chunk
	bytes     int64
	ended     bool
}

// Read implements io.Reader. It returns io.ErrUnexpectedEOF if the archive ends
// within the snapshot.
func (p *chunkReader) Read(b []byte) (int, error) {
	if p.ended {
		return 0, io.EOF
	}
	if p.remaining == 0 {
		n, err := p.r.readLength("snapshot's piece", maxChunkBytes)
		switch {
		case errors.Is(err, io.EOF):
			return 0, io.ErrUnexpectedEOF
		case err != nil:
			return 0, err
		case n == 0:
			p.ended = true
			return 0, io.EOF
		}
		p.remaining = n
	}
	n, err := p.r.in.Read(b[:min(uint32(min(len(b), maxChunkBytes)), p.remaining)])
	p.r.sum.Write(b[:n])
	p.r.bytes += int64(n)
	p.bytes += int64(n)
	p.remaining -= uint32(n) //nolint:gosec // at most remaining
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
