package audit

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// scanIndexed scans the lines before offset end, newest first, skipping the blocks
// that the index rules out. It deletes an invalid index, so that the writer
// rebuilds it, and scans the affected lines in full.
func (s *search) scanIndexed(f *os.File, path string, end int64) error {
	name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) + ".index"
	path = filepath.Join(filepath.Dir(path), name)
	index, err := os.Open(path)
	if err != nil {
		return s.scanBackwards(f, 0, end)
	}
	defer index.Close() //nolint:errcheck // opened for reading only
	sections, err := listSections(index)
	if errors.Is(err, errBadIndex) {
		_ = os.Remove(path) // on failure, the next search tries again
	}
	seen := end // lines from this offset on are done
	for _, at := range slices.Backward(sections) {
		if at.from >= end {
			continue
		}
		if err := s.ctx.Err(); err != nil {
			return err
		}
		section, err := readSection(index, f, at)
		if errors.Is(err, errBadIndex) {
			_ = os.Remove(path)
		}
		if err != nil {
			break
		}
		if at.to < seen { // not indexed yet
			if err := s.scanBackwards(f, at.to, seen); err != nil || s.done {
				return err
			}
		}
		s.done = s.isPast(&section.newest)
		if s.done {
			return nil
		}
		if err := s.scanBlocks(f, section, end); err != nil || s.done {
			return err
		}
		seen = at.from
		s.bytesLeft -= at.length
		if err := s.endPageIfExhausted(f, seen); err != nil || s.done {
			return err
		}
	}
	return s.scanBackwards(f, 0, seen)
}

// scanBlocks scans the blocks that may contain a match, merging adjacent ones into
// one scan.
func (s *search) scanBlocks(f io.ReaderAt, sec *section, end int64) error {
	marked := sec.blocksWith(s.keys)
	for last := len(sec.ends) - 1; last >= 0; last-- {
		if !marked[last] {
			continue
		}
		first := last
		for first > 0 && marked[first-1] {
			first--
		}
		from := sec.from
		if first > 0 {
			from += int64(sec.ends[first-1])
		}
		if to := min(sec.from+int64(sec.ends[last]), end); from < to {
			if err := s.scanBackwards(f, from, to); err != nil || s.done {
				return err
			}
		}
		last = first
	}
	return nil
}

// endPageIfExhausted ends the page at the line at offset if the search has used up
// its budget.
func (s *search) endPageIfExhausted(f io.ReaderAt, offset int64) error {
	if offset == 0 || !s.exhausted() {
		return nil
	}
	r, _, err := lineAt(f, offset, offset+maxLine+1)
	if err != nil {
		return s.wrapBroken(err)
	}
	s.page.Next, s.done = cursorOf(&r).String(), true
	return nil
}
