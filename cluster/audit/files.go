package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/treenode/treenode/internal/lazyregexp"
)

var fileNamePattern = lazyregexp.New(`^audit-([0-9]{6,12})\.jsonl$`)

func fileName(number int) string { return fmt.Sprintf("audit-%06d.jsonl", number) }

// listFileNumbers returns the numbers of the audit files in dir, in ascending
// order. It omits empty files, which logrotate leaves, possibly with another owner.
func listFileNumbers(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var numbers []int
	for _, e := range entries {
		if m := fileNamePattern.FindStringSubmatch(e.Name()); m != nil && !isEmpty(filepath.Join(dir, e.Name())) {
			n, err := strconv.Atoi(m[1])
			if err != nil || fileName(n) != e.Name() {
				return nil, fmt.Errorf("%s is not the name of an audit file", e.Name())
			}
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() == 0
}

func hasHeader(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	first, _, err := lineAt(f, 0, maxLine)
	return err == nil && first.Kind == Begin
}

// setAside takes a file out of the audit log, but keeps its lines for the operator.
func setAside(path string) error { return os.Rename(path, path+".damaged") }

// CorruptionError reports an audit log that cannot be continued.
type CorruptionError struct {
	Path   string
	Reason string
	Err    error
}

// Error implements error.
func (e *CorruptionError) Error() string {
	s := "audit: " + e.Path + ": " + e.Reason
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *CorruptionError) Unwrap() error { return e.Err }

// chainTail describes the end of a chain.
type chainTail struct {
	number int // of the last file; 0 if there is none
	size   int64
	header Record // that file's first line
	last   lineHash
	// pos is how far the audit log has got. recordedPos is what its last line
	// shows, which is less if that line is not marked as the last of its entry.
	pos, recordedPos position
	torn             int64 // bytes after the last complete line
}

// readTail finds the end of the chain. It checks only the first and last lines of
// the last file.
func readTail(dir string) (t chainTail, err error) {
	numbers, err := listFileNumbers(dir)
	if err != nil {
		return chainTail{}, err
	}
	for _, number := range slices.Backward(numbers) {
		path := filepath.Join(dir, fileName(number))
		found, err := readFileTail(path)
		if err != nil {
			return chainTail{}, err
		}
		found.number = number
		if found.size > 0 {
			found.torn += t.torn
			return found, nil
		}
		// The file lacks its first line. It will be created again.
		t.torn += found.torn
		if err := setAside(path); err != nil {
			return chainTail{}, err
		}
	}
	return chainTail{torn: t.torn}, nil
}

func readFileTail(path string) (chainTail, error) {
	f, err := os.Open(path)
	if err != nil {
		return chainTail{}, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	info, err := f.Stat()
	if err != nil {
		return chainTail{}, err
	}
	return parseTail(path, f, info.Size())
}

func parseTail(path string, f io.ReaderAt, size int64) (t chainTail, err error) {
	header := make([]byte, min(size, maxLine))
	if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return chainTail{}, err
	}
	first, _, found := bytes.Cut(header, []byte("\n"))
	if !found || header[0] == 0 { // after a truncation, older versions wrote on at their offset
		return chainTail{torn: size}, nil
	}
	t.header, _, _, err = parseLine(first)
	if err == nil && t.header.Kind != Begin {
		err = errMalformed
	}
	if err != nil {
		return chainTail{}, &CorruptionError{Path: path, Reason: "cannot parse the file's first line", Err: err}
	}
	if t.header.Format != lineFormat {
		return chainTail{}, &CorruptionError{Path: path, Reason: fmt.Sprintf("the file has format %d, but this program reads format %d", t.header.Format, lineFormat)}
	}
	// Read two full lines and a torn one, so that the buffer has two newlines.
	end := make([]byte, min(size, 3*maxLine))
	if _, err := f.ReadAt(end, size-int64(len(end))); err != nil && !errors.Is(err, io.EOF) {
		return chainTail{}, err
	}
	completeLen := bytes.LastIndexByte(end, '\n') + 1
	if completeLen == 0 {
		return chainTail{}, &CorruptionError{Path: path, Reason: "the file ends with an incomplete line"}
	}
	t.torn = int64(len(end) - completeLen)
	t.size = size - t.torn
	last := end[bytes.LastIndexByte(end[:completeLen-1], '\n')+1 : completeLen-1]
	r, _, _, err := parseLine(last)
	if err != nil {
		return chainTail{}, &CorruptionError{
			Path: path, Err: err,
			Reason: "cannot parse the file's last line; check it with treenode audit verify, and move the directory away to start a new audit log",
		}
	}
	t.last, t.recordedPos = hashLine(last), r.position()
	t.pos = t.recordedPos
	return t, nil
}
