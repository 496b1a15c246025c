package audit

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
)

// Line is a line that was read and verified.
type Line struct {
	File   string
	Number int // within the file, starting at 1
	Record Record
	// Unfinished is set on the last line: the size of an incomplete line after it.
	Unfinished int

	sum     string // SHA-256
	content []byte // the part that is identical on all nodes
}

// BrokenError identifies the first line of a chain that is not as it was written.
type BrokenError struct {
	File   string
	Line   int
	Reason error
}

// Error implements error.
func (e *BrokenError) Error() string {
	return fmt.Sprintf("%s, line %d: %v", e.File, e.Line, e.Reason)
}

// Unwrap returns the reason.
func (e *BrokenError) Unwrap() error { return e.Reason }

var (
	errNoBeginLine      = errors.New("the file does not start with a header line")
	errMisplacedBegin   = errors.New("a header line appears in the middle of the file")
	errFileName         = errors.New("the header line belongs to another file")
	errMissingFile      = errors.New("the preceding audit file is missing or was replaced")
	errUnterminatedLine = errors.New("the last line is incomplete, although a newer file follows")
	errLineTooLong      = fmt.Errorf("the line is longer than %d bytes", maxLine)
	errIndexDecreased   = errors.New("the line's Raft index is lower than that of the previous line, and no record explains why")
)

// walker verifies a chain line by line.
type walker struct {
	dir     string
	started bool
	file    string // the file of the previous line
	last    lineHash
	pos     position
}

// Lines iterates over the chain in dir, which a running node may be writing. It
// stops after an error, which is a *BrokenError or an I/O error. Only after reporting
// that a file is missing does it go on, with the next file.
func Lines(dir string) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		numbers, err := listFileNumbers(dir)
		if err != nil {
			yield(Line{}, err)
			return
		}
		w := walker{dir: dir}
		yieldLine := func(l Line) bool { return yield(l, nil) }
		for i, n := range numbers {
			name, newest := fileName(n), i == len(numbers)-1
			more, err := w.readFile(name, newest, yieldLine)
			if errors.Is(err, errMissingFile) {
				if !yield(Line{}, err) {
					return
				}
				w = walker{dir: dir}
				more, err = w.readFile(name, newest, yieldLine)
			}
			if errors.Is(err, fs.ErrNotExist) && !w.started {
				continue // a running node has just removed its oldest file
			}
			if err != nil {
				yield(Line{}, err)
			}
			if err != nil || !more {
				return
			}
		}
	}
}

// readFile yields the lines of one file. It returns false if the iteration should
// stop.
func (w *walker) readFile(name string, newest bool, yield func(Line) bool) (bool, error) {
	f, err := os.Open(filepath.Join(w.dir, name))
	if err != nil {
		return false, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	return w.read(name, newest, f, yield)
}

func (w *walker) read(name string, newest bool, from io.Reader, yield func(Line) bool) (bool, error) {
	r := bufio.NewReaderSize(from, maxLine)
	var pending *Line // delayed by one line, so that Unfinished can be set on the last
	for number := 1; ; number++ {
		b, err := r.ReadSlice('\n')
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			return false, &BrokenError{name, number, errLineTooLong}
		case errors.Is(err, io.EOF) && len(b) > 0 && !newest:
			return false, &BrokenError{name, number, errUnterminatedLine}
		case errors.Is(err, io.EOF):
			if pending != nil {
				pending.Unfinished = len(b)
				return yield(*pending), nil
			}
			return true, nil
		case err != nil:
			return false, err
		}
		line := Line{File: name, Number: number}
		reason := w.verifyNext(&line, bytes.TrimSuffix(b, []byte("\n")))
		if pending != nil && !yield(*pending) {
			return false, nil
		}
		if reason != nil {
			return false, &BrokenError{name, number, reason}
		}
		pending = &line
	}
}

// verifyNext parses a line into l, and checks that it continues the chain.
func (w *walker) verifyNext(l *Line, b []byte) error {
	r, prev, content, err := parseLine(b)
	switch {
	case err != nil:
		return err
	case (l.Number == 1) != (r.Kind == Begin):
		if l.Number == 1 {
			return errNoBeginLine
		}
		return errMisplacedBegin
	case r.Kind == Begin && r.File != l.File:
		return errFileName
	case r.Kind == Begin && r.Format != lineFormat:
		return fmt.Errorf("the file has format %d, but this program reads format %d", r.Format, lineFormat)
	case r.Kind == Begin && w.started && r.Continues != w.file:
		return errMissingFile
	case r.Kind == Begin && !w.started && r.Continues == "" && prev != lineHash{}:
		return errBrokenChain
	case w.started && prev != w.last:
		return errBrokenChain
	}
	next := r.position()
	if r.Kind == Change && w.started && w.pos.covers(next.index, next.commands) {
		return errIndexDecreased
	}
	w.started = true
	w.file = l.File
	w.last = hashLine(b)
	w.pos = next
	l.sum = hex.EncodeToString(w.last[:])
	l.Record = r
	// In place of an invalid byte, as in a truncated target, Go 1.26 wrote the escape, and Go 1.27 writes the character.
	l.content = bytes.ReplaceAll(content, []byte(`\ufffd`), []byte("\ufffd"))
	return nil
}
