package logstore

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
	"os"

	"go.etcd.io/bbolt"
)

// Pages 0 and 1 of a bbolt file each hold a meta record after the page header, in
// native byte order: magic(4) version(4) pageSize(4) flags(4) rootPage(8)
// sequence(8) freelistPage(8) pagesEnd(8) transaction(8) checksum(8).
const (
	pageHeaderLen   = 16
	metaLen         = 64
	metaMagic       = 0xED0CDAED
	metaVersion     = 2
	metaPageSize    = 8
	metaRoot        = 16
	metaFreelist    = 32
	metaPagesEnd    = 40
	metaTransaction = 48
	metaChecksum    = 56
	minPageSize     = 512
	maxPageSize     = 64 << 10
)

// meta holds the fields of a meta record that inspect needs.
type meta struct {
	pageSize, root, freelist, pagesEnd, transaction uint64
}

// inspect checks the structure of an existing bbolt file without modifying it. It
// parses the file itself, because the library checks only part of the structure and
// crashes on some corruption. Values are verified later, when they are read.
func inspect(path string, buckets bucketVisitors) error {
	// Take the library's shared lock to exclude writers. In read-only mode, it
	// reads only the meta pages.
	var db *bbolt.DB
	err := catchPanic(func() (err error) {
		db, err = bbolt.Open(path, fileMode, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
		return err
	})
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // opened for reading only
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	return inspectFile(f, path, buckets)
}

func inspectFile(f io.ReaderAt, path string, buckets bucketVisitors) error {
	m, err := inspectMetas(f, path)
	if err != nil {
		return err
	}
	w := &pageWalker{f: f, path: path, meta: m, buckets: buckets, seen: map[uint64]bool{}}
	if err := w.tree(m.root, w.bucket); err != nil {
		return err
	}
	return w.freelist()
}

// inspectMetas checks that both meta records are intact, and returns the newer. The
// library accepts a single intact record, and so silently reverts to an older state
// if the newer one is corrupt.
func inspectMetas(f io.ReaderAt, path string) (meta, error) {
	zero, err := inspectMeta(f, path, 0, 0)
	if err != nil {
		return meta{}, err
	}
	one, err := inspectMeta(f, path, 1, zero.pageSize)
	if err != nil {
		return meta{}, err
	}
	if one.transaction > zero.transaction {
		return one, nil
	}
	return zero, nil
}

func inspectMeta(f io.ReaderAt, path string, page, offset uint64) (meta, error) {
	var b [metaLen]byte
	if err := readAt(f, b[:], offset+pageHeaderLen); err != nil {
		return meta{}, &CorruptError{Path: path, Reason: fmt.Sprintf("meta page %d can't be read", page), Err: err}
	}
	sum := fnv.New64a()
	sum.Write(b[:metaChecksum])
	u64 := func(at int) uint64 { return binary.NativeEndian.Uint64(b[at:]) }
	m := meta{
		pageSize:    uint64(binary.NativeEndian.Uint32(b[metaPageSize:])),
		root:        u64(metaRoot),
		freelist:    u64(metaFreelist),
		pagesEnd:    u64(metaPagesEnd),
		transaction: u64(metaTransaction),
	}
	if binary.NativeEndian.Uint32(b[:]) != metaMagic || binary.NativeEndian.Uint32(b[4:]) != metaVersion ||
		u64(metaChecksum) != sum.Sum64() || m.pageSize < minPageSize || m.pageSize > maxPageSize {
		return meta{}, &CorruptError{Path: path, Reason: fmt.Sprintf("meta page %d fails its checksum: the last write may be lost", page)}
	}
	return m, nil
}

// readAt fills b from offset, which is untrusted and may be out of range.
func readAt(f io.ReaderAt, b []byte, offset uint64) error {
	const maxOffset = 1 << 62
	if offset > maxOffset {
		return io.ErrUnexpectedEOF
	}
	n, err := f.ReadAt(b, int64(offset))
	if n == len(b) {
		return nil
	}
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
