package logstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
)

// A bbolt page is id(8) flags(2) count(2) overflow(4), then count elements of 16
// bytes, then the elements' keys and values, contiguous and in order. It spans
// 1+overflow page sizes. A branch element is position(4) keyLen(4) page(8), and a
// leaf element is flags(4) position(4) keyLen(4) valueLen(4); position is relative
// to the element's own start. A bucket is a leaf element of the root tree whose
// value starts with rootPage(8) sequence(8). If rootPage is 0, the bucket's only
// page follows inline.
const (
	elementLen       = 16
	bucketLen        = 16
	pageBranch       = 1
	pageLeaf         = 2
	pageFreelist     = 16 // its elements are page(8)
	elementBucket    = 1
	maxTreeDepth     = 64
	bucketNameLogs   = "logs"
	bucketNameStable = "conf"
)

// pageWalker visits and checks the pages that are in use.
type pageWalker struct {
	f    io.ReaderAt
	path string
	meta meta
	// buckets are the expected buckets, with the check for their elements.
	buckets bucketVisitors
	seen    map[uint64]bool
	last    uint64 // the last log index seen so far
}

// bucketVisitors maps the names of a file's buckets to the function that checks
// each element.
type bucketVisitors map[string]func(*pageWalker, element) error

// boltBuckets are the buckets of raft-boltdb.
var boltBuckets = bucketVisitors{bucketNameLogs: (*pageWalker).logEntry, bucketNameStable: (*pageWalker).stableValue}

// element is one element of a leaf page. offset and size locate its value in the
// file.
type element struct {
	key          []byte
	bucket       bool
	offset, size uint64
}

// page is a page whose beginning has been read.
type page struct {
	id           uint64
	offset, size uint64
	data         []byte // the bytes read so far, starting at offset
}

func (w *pageWalker) corrupt(id uint64, format string, args ...any) error {
	return &CorruptError{Path: w.path, Reason: fmt.Sprintf("page %d: ", id) + fmt.Sprintf(format, args...)}
}

// tree visits every leaf element of the tree with the given root page.
func (w *pageWalker) tree(root uint64, visit func(element) error) error {
	return w.page(root, 0, nil, nil, visit)
}

// page visits a page and its descendants. All keys must be in the range [lo, hi); a
// nil bound is open.
func (w *pageWalker) page(id uint64, depth int, lo, hi []byte, visit func(element) error) error {
	p, err := w.load(id, pageBranch, pageLeaf)
	if err != nil {
		return err
	}
	if depth > maxTreeDepth {
		return w.corrupt(id, "the database tree is more than %d pages deep", maxTreeDepth)
	}
	if binary.NativeEndian.Uint16(p.data[8:]) == pageLeaf {
		return w.leaf(p, lo, hi, visit)
	}
	keys, children, err := w.branch(p)
	if err != nil {
		return err
	}
	if err := w.ordered(p, keys, lo, hi); err != nil {
		return err
	}
	for i, child := range children {
		end := hi
		if i+1 < len(keys) {
			end = keys[i+1]
		}
		if err := w.page(child, depth+1, keys[i], end, visit); err != nil {
			return err
		}
	}
	return nil
}

// noFreelist is the value of meta.freelist in a file that stores no list of free pages.
const noFreelist = math.MaxUint64

// freelist checks that the stored list of free pages, if any, has no page that is in use. Call it after tree.
func (w *pageWalker) freelist() error {
	if w.meta.freelist == noFreelist {
		return nil
	}
	p, err := w.load(w.meta.freelist, pageFreelist)
	if err != nil {
		return err
	}
	offset := uint64(pageHeaderLen)
	count := uint64(binary.NativeEndian.Uint16(p.data[10:]))
	if count == math.MaxUint16 { // a count that does not fit in the header precedes the elements
		count = binary.NativeEndian.Uint64(p.data[offset:])
		offset += 8
	}
	if count > p.size/8 {
		return w.corrupt(p.id, "the page is too small for a list of %d free pages", count)
	}
	ids, err := w.read(p, offset, 8*count)
	if err != nil {
		return err
	}
	for b := range slices.Chunk(ids, 8) {
		id := binary.NativeEndian.Uint64(b)
		if id < 2 || id >= w.meta.pagesEnd || w.seen[id] {
			return w.corrupt(p.id, "page %d is listed as free, but is not", id)
		}
		w.seen[id] = true
	}
	return nil
}

// load reads the beginning of a page that has one of the given types, and marks the page as in use.
func (w *pageWalker) load(id uint64, types ...uint16) (page, error) {
	if id < 2 || id >= w.meta.pagesEnd {
		return page{}, w.corrupt(id, "the page is outside the file's %d pages", w.meta.pagesEnd)
	}
	data := make([]byte, w.meta.pageSize)
	at := id * w.meta.pageSize
	if err := readAt(w.f, data, at); err != nil {
		return page{}, &CorruptError{Path: w.path, Reason: fmt.Sprintf("page %d can't be read", id), Err: err}
	}
	if own := binary.NativeEndian.Uint64(data); own != id {
		return page{}, w.corrupt(id, "the page is labeled as page %d", own)
	}
	if flags := binary.NativeEndian.Uint16(data[8:]); !slices.Contains(types, flags) {
		return page{}, w.corrupt(id, "the page has type %#x, want one of %#x", flags, types)
	}
	span := 1 + uint64(binary.NativeEndian.Uint32(data[12:]))
	if span > w.meta.pagesEnd-id {
		return page{}, w.corrupt(id, "the page spans %d pages, and extends beyond the file's %d", span, w.meta.pagesEnd)
	}
	for i := range span {
		if w.seen[id+i] {
			return page{}, w.corrupt(id+i, "the page is referenced twice")
		}
		w.seen[id+i] = true
	}
	return page{id: id, offset: at, size: span * w.meta.pageSize, data: data}, nil
}

// read returns n bytes at offset within a page.
func (w *pageWalker) read(p page, offset, n uint64) ([]byte, error) {
	if offset > p.size || n > p.size-offset {
		return nil, w.corrupt(p.id, "an element extends beyond the end of the page")
	}
	if offset+n <= uint64(len(p.data)) {
		return p.data[offset : offset+n], nil
	}
	b := make([]byte, n)
	if err := readAt(w.f, b, p.offset+offset); err != nil {
		return nil, &CorruptError{Path: w.path, Reason: fmt.Sprintf("page %d can't be read", p.id), Err: err}
	}
	return b, nil
}

// elements reads a page's array of elements, and returns the offset of the first
// key, which follows it.
func (w *pageWalker) elements(p page) (array []byte, first uint64, err error) {
	size := uint64(binary.NativeEndian.Uint16(p.data[10:])) * elementLen
	array, err = w.read(p, pageHeaderLen, size)
	return array, pageHeaderLen + size, err
}

func (w *pageWalker) branch(p page) (keys [][]byte, children []uint64, err error) {
	array, next, err := w.elements(p)
	if err != nil {
		return nil, nil, err
	}
	if len(array) == 0 {
		return nil, nil, w.corrupt(p.id, "the branch page has no children")
	}
	for at := 0; at < len(array); at += elementLen {
		position := binary.NativeEndian.Uint32(array[at:])
		keyLen := uint64(binary.NativeEndian.Uint32(array[at+4:]))
		if pageHeaderLen+uint64(at)+uint64(position) != next {
			return nil, nil, w.corrupt(p.id, "element %d does not start where the previous one ends", at/elementLen)
		}
		key, err := w.read(p, next, keyLen)
		if err != nil {
			return nil, nil, err
		}
		next += keyLen
		keys = append(keys, key)
		children = append(children, binary.NativeEndian.Uint64(array[at+8:]))
	}
	return keys, children, nil
}

func (w *pageWalker) leaf(p page, lo, hi []byte, visit func(element) error) error {
	array, next, err := w.elements(p)
	if err != nil {
		return err
	}
	var keys [][]byte
	var found []element
	for at := 0; at < len(array); at += elementLen {
		flags := binary.NativeEndian.Uint32(array[at:])
		position := binary.NativeEndian.Uint32(array[at+4:])
		keyLen := uint64(binary.NativeEndian.Uint32(array[at+8:]))
		valueLen := uint64(binary.NativeEndian.Uint32(array[at+12:]))
		if pageHeaderLen+uint64(at)+uint64(position) != next || flags&^elementBucket != 0 {
			return w.corrupt(p.id, "element %d does not start where the previous one ends", at/elementLen)
		}
		key, err := w.read(p, next, keyLen)
		if err != nil {
			return err
		}
		next += keyLen
		if next > p.size || valueLen > p.size-next {
			return w.corrupt(p.id, "a value extends beyond the end of the page")
		}
		keys = append(keys, key)
		found = append(found, element{key: key, bucket: flags == elementBucket, offset: p.offset + next, size: valueLen})
		next += valueLen
	}
	if err := w.ordered(p, keys, lo, hi); err != nil {
		return err
	}
	for _, e := range found {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

func (w *pageWalker) ordered(p page, keys [][]byte, lo, hi []byte) error {
	for i, key := range keys {
		switch {
		case len(key) == 0,
			i > 0 && bytes.Compare(keys[i-1], key) >= 0,
			lo != nil && bytes.Compare(key, lo) < 0,
			hi != nil && bytes.Compare(key, hi) >= 0:
			return w.corrupt(p.id, "key %d is out of order", i)
		}
	}
	return nil
}

// bucket visits a bucket, given its element in the root tree.
func (w *pageWalker) bucket(e element) error {
	name := string(e.key)
	visitor, known := w.buckets[name]
	switch {
	case !e.bucket:
		return &CorruptError{Path: w.path, Reason: fmt.Sprintf("the database entry %q is not a bucket", name)}
	case !known:
		return &CorruptError{Path: w.path, Reason: fmt.Sprintf("unexpected bucket %q", name)}
	}
	visit := func(e element) error { return visitor(w, e) }
	var b [bucketLen + pageHeaderLen]byte
	header := b[:min(uint64(len(b)), e.size)]
	if err := readAt(w.f, header, e.offset); err != nil || len(header) < bucketLen {
		return &CorruptError{Path: w.path, Reason: fmt.Sprintf("cannot read the header of bucket %q (%d bytes)", name, e.size), Err: err}
	}
	root := binary.NativeEndian.Uint64(header)
	if root != 0 {
		return w.tree(root, visit)
	}
	if len(header) < len(b) || binary.NativeEndian.Uint16(b[bucketLen+8:]) != pageLeaf {
		return &CorruptError{Path: w.path, Reason: fmt.Sprintf("bucket %q has neither a root page nor a valid inline page", name)}
	}
	return w.leaf(page{offset: e.offset + bucketLen, size: e.size - bucketLen, data: b[bucketLen:]}, nil, nil, visit)
}

// logEntry checks that the log's keys are consecutive indexes.
func (w *pageWalker) logEntry(e element) error {
	if e.bucket || len(e.key) != 8 {
		return &CorruptError{Path: w.path, Reason: fmt.Sprintf("a log entry's key has an invalid length of %d bytes", len(e.key))}
	}
	index := binary.BigEndian.Uint64(e.key)
	outOfSequence := w.last != 0 && index != w.last+1
	if index == 0 || outOfSequence {
		return &CorruptError{Path: w.path, Index: w.last + 1, Reason: fmt.Sprintf("the entry is missing; the next one is %d", index)}
	}
	w.last = index
	return nil
}

func (w *pageWalker) stableValue(e element) error {
	if e.bucket {
		return &CorruptError{Path: w.path, Reason: "unexpected bucket among the stable values"}
	}
	return nil
}
