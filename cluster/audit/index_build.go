package audit

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// indexer maintains the indexes of a directory in the background. It retries after
// any error; until then, searches scan the file.
type indexer struct {
	dir   string
	grown chan struct{} // signals that there is more to index
	// known holds the progress of each index that has been validated, by file
	// number.
	known map[int]indexProgress
}

// indexProgress is the length of an index, and the offset in the audit file that it
// covers up to.
type indexProgress struct {
	length, to int64
	complete   bool // the file is closed and fully indexed
}

// reindexInterval is how often the indexer checks for deleted indexes.
const reindexInterval = time.Minute

func newIndexer(dir string) *indexer {
	return &indexer{dir: dir, grown: make(chan struct{}, 1), known: map[int]indexProgress{}}
}

// wake notifies the indexer that the audit log has grown. It never blocks.
func (x *indexer) wake() {
	select {
	case x.grown <- struct{}{}:
	default:
	}
}

func (x *indexer) run(ctx context.Context) {
	ticker := time.NewTicker(reindexInterval)
	defer ticker.Stop()
	for {
		x.updateAll(ctx)
		select {
		case <-x.grown:
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// updateAll brings all indexes up to date, newest first, and removes those whose
// files are gone.
func (x *indexer) updateAll(ctx context.Context) {
	numbers, err := listFileNumbers(x.dir)
	if err != nil {
		return
	}
	for i, n := range slices.Backward(numbers) {
		if err := x.update(ctx, n, i < len(numbers)-1); err != nil {
			delete(x.known, n)
		}
		if ctx.Err() != nil {
			return
		}
	}
	x.removeOrphans(numbers)
}

func (x *indexer) removeOrphans(numbers []int) {
	entries, err := os.ReadDir(x.dir)
	if err != nil {
		return
	}
	for n := range x.known {
		if _, found := slices.BinarySearch(numbers, n); !found {
			delete(x.known, n)
		}
	}
	for _, e := range entries {
		if !indexNamePattern.MatchString(e.Name()) {
			continue
		}
		if !slices.ContainsFunc(numbers, func(n int) bool { return indexFileName(n) == e.Name() }) {
			_ = os.Remove(filepath.Join(x.dir, e.Name())) // retried on the next pass
		}
	}
}

// update appends the missing sections to the index of a file.
func (x *indexer) update(ctx context.Context, number int, closed bool) (err error) {
	path := filepath.Join(x.dir, indexFileName(number))
	before, cached := x.known[number]
	info, err := os.Stat(path)
	if cached && (err != nil || info.Size() != before.length) {
		before, cached = indexProgress{}, false // the index was deleted or replaced
	}
	if cached && before.complete {
		return nil
	}
	file, err := os.Open(filepath.Join(x.dir, fileName(number)))
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // opened for reading only
	grown, err := file.Stat()
	if err != nil {
		return err
	}
	if !closed && grown.Size()-before.to < minSectionBytes {
		return nil
	}
	index, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, index.Close()) }()
	at := before
	if !cached {
		at = validPrefix(index, file)
		if err := index.Truncate(at.length); err != nil {
			return err
		}
	}
	for ctx.Err() == nil {
		start := time.Now()
		s, err := buildSection(file, at.to, closed)
		if err != nil {
			return err
		}
		if s == nil {
			at.complete = closed
			break
		}
		b := s.encode()
		if _, err := index.WriteAt(b, at.length); err != nil {
			return errors.Join(err, index.Truncate(at.length))
		}
		at.length, at.to = at.length+int64(len(b)), s.from+int64(s.size)
		x.known[number] = at
		throttle(ctx, time.Since(start))
	}
	x.known[number] = at
	return nil
}

// throttle sleeps for d, the time just spent indexing, to leave CPU for other work.
// After an upgrade there may be gibibytes to index.
func throttle(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// validPrefix returns how much of an index is valid.
func validPrefix(index, file *os.File) indexProgress {
	at := indexProgress{}
	sections, _ := listSections(index) // on error, the sections before the bad one
	for _, s := range sections {
		if _, err := readSection(index, file, s); err != nil {
			break
		}
		at.length, at.to = s.offset+int64(s.length), s.to
	}
	return at
}

// buildSection indexes the lines starting at offset from. It returns nil if there
// are too few for a full section, unless the file is closed.
func buildSection(file io.ReaderAt, from int64, closed bool) (*section, error) {
	s := &section{from: from}
	r := bufio.NewReaderSize(io.NewSectionReader(file, from, 1<<62), 2*maxLine)
	var keys []uint32 // of the current block
	var last []byte
	blockStart := uint32(0) // offset of the current block
	endBlock := func() {
		slices.Sort(keys)
		for _, k := range slices.Compact(keys) {
			s.entries = append(s.entries, k|uint32(len(s.ends))) //nolint:gosec // below maxBlocks
		}
		s.ends = append(s.ends, s.size)
		blockStart = s.size
		keys = keys[:0]
	}
	for len(s.ends) < maxBlocks {
		line, err := r.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			break // ignore an unterminated line
		}
		if err != nil {
			return nil, err
		}
		keys = appendLineKeys(keys, line[:len(line)-1])
		last = append(last[:0], line[:len(line)-1]...)
		s.last = s.size
		s.size += uint32(len(line)) //nolint:gosec // within 2*maxLine
		if s.size-blockStart >= blockBytes {
			endBlock()
		}
	}
	if len(s.ends) < maxBlocks && (!closed || s.size == 0) {
		return nil, nil
	}
	if s.size > blockStart {
		endBlock()
	}
	s.lastHash = hashLine(last)
	slices.Sort(s.entries)
	return s, nil
}
