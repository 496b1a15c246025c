package audit

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"slices"
	"sort"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// An index maps the string values in an audit file to the blocks of lines that
// contain them. It is a separate file, derived from the audit file, and may be
// deleted at any time. It consists of sections that cover consecutive ranges of
// lines:
//
//	header: magic, from, size, blocks, entries, last, lastHash
//	the end offset of each block
//	entries, sorted: 24 bits of a string's hash and 8 bits of block number
//	CRC-32C of all of the above
//
// from is the file offset of the section's first line, and last is the offset of
// its last line relative to that. lastHash is that line's SHA-256. It depends on
// all earlier lines, so it reveals an index that was built from other data. A
// section has at most maxBlocks blocks of complete lines.
const (
	indexMagic       = "tnindex1"
	maxBlocks        = 256
	blockBytes       = 16 << 10 // a block ends with the line that reaches this size
	sectionHeaderLen = len(indexMagic) + 8 + 4*4 + len(lineHash{})
	// minSectionBytes is roughly how much one section covers. The newest lines are
	// not indexed until there are this many bytes of them.
	minSectionBytes = maxBlocks * blockBytes
	// maxSectionBytes is the most that a section can cover, since the last line of
	// a block may overrun it. Each key takes at least one of these bytes.
	maxSectionBytes = maxBlocks * (blockBytes + maxLine + 1)
	// maxHashedBytes is how much of a string is hashed. It is below the length to which lines truncate
	// strings, so truncation does not change a hash.
	maxHashedBytes = 64
)

var (
	indexNamePattern = lazyregexp.New(`^audit-[0-9]{6,12}\.index$`)
	castagnoli       = crc32.MakeTable(crc32.Castagnoli)

	errBadIndex = errors.New("the search index does not belong to this audit file")
)

func indexFileName(number int) string { return fmt.Sprintf("audit-%06d.index", number) }

// section is the part of an index that covers one range of lines.
type section struct {
	from     int64
	size     uint32 // total bytes of the lines
	last     uint32
	lastHash lineHash
	ends     []uint32
	entries  []uint32
	// newest is the record of the last line. It is set only by readSection.
	newest Record
}

// sectionExtent locates a section in the index (offset, length) and its lines in
// the audit file (from, to).
type sectionExtent struct {
	offset, from, to int64
	length           int
}

func (s *section) encode() []byte {
	b := make([]byte, 0, sectionHeaderLen+4*(len(s.ends)+len(s.entries)+1))
	b = append(b, indexMagic...)
	b = binary.LittleEndian.AppendUint64(b, uint64(s.from)) //nolint:gosec // an offset
	for _, n := range [...]int{int(s.size), len(s.ends), len(s.entries), int(s.last)} {
		b = binary.LittleEndian.AppendUint32(b, uint32(n)) //nolint:gosec // bounded by maxBlocks
	}
	b = append(b, s.lastHash[:]...)
	for _, list := range [...][]uint32{s.ends, s.entries} {
		for _, n := range list {
			b = binary.LittleEndian.AppendUint32(b, n)
		}
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// listSections lists the sections of an index, ignoring one that is still being
// written.
func listSections(f *os.File) ([]sectionExtent, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var all []sectionExtent
	at, header := sectionExtent{}, make([]byte, sectionHeaderLen)
	for at.offset+int64(len(header)) <= info.Size() {
		if _, err := f.ReadAt(header, at.offset); err != nil {
			return all, err
		}
		number := func(i int) int64 {
			return int64(binary.LittleEndian.Uint32(header[len(indexMagic)+8+4*i:]))
		}
		size, blocks, entries := number(0), number(1), number(2)
		if string(header[:len(indexMagic)]) != indexMagic || blocks == 0 || blocks > maxBlocks ||
			size > maxSectionBytes || entries > size ||
			binary.LittleEndian.Uint64(header[len(indexMagic):]) != uint64(at.from) { //nolint:gosec // an offset
			return all, errBadIndex
		}
		at.to = at.from + size
		at.length = sectionHeaderLen + 4*int(blocks+entries+1)
		if at.offset+int64(at.length) > info.Size() {
			break
		}
		all = append(all, at)
		at = sectionExtent{offset: at.offset + int64(at.length), from: at.to}
	}
	return all, nil
}

// readSection reads a section and checks that it matches the audit file.
func readSection(index, file io.ReaderAt, at sectionExtent) (*section, error) {
	b := make([]byte, at.length)
	if _, err := index.ReadAt(b, at.offset); err != nil {
		return nil, err
	}
	body := b[:len(b)-4]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(b[len(body):]) {
		return nil, errBadIndex
	}
	s := &section{from: at.from, size: uint32(at.to - at.from)} //nolint:gosec // it was read from a uint32
	rest := body[len(indexMagic)+8:]
	blocks := int(binary.LittleEndian.Uint32(rest[4:]))
	s.last = binary.LittleEndian.Uint32(rest[12:])
	copy(s.lastHash[:], rest[16:])
	rest = body[sectionHeaderLen:]
	numbers := make([]uint32, len(rest)/4)
	for i := range numbers {
		numbers[i] = binary.LittleEndian.Uint32(rest[4*i:])
	}
	s.ends, s.entries = numbers[:blocks], numbers[blocks:]
	line := make([]byte, s.size-min(s.last, s.size))
	if len(line) == 0 || len(line) > maxLine+1 || s.ends[blocks-1] != s.size || !slices.IsSorted(s.ends) {
		return nil, errBadIndex
	}
	if _, err := file.ReadAt(line, s.from+int64(s.last)); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if hashLine(line[:len(line)-1]) != s.lastHash {
		return nil, errBadIndex
	}
	s.newest, _, _, _ = parseLine(line[:len(line)-1]) // Verify reports a corrupt line
	return s, nil
}

// blocksWith marks the blocks that may contain one of the keys.
func (s *section) blocksWith(keys []uint32) (marked [maxBlocks]bool) {
	for _, k := range keys {
		for i := sort.Search(len(s.entries), func(i int) bool { return s.entries[i] >= k }); i < len(s.entries) && s.entries[i]^k < maxBlocks; i++ {
			marked[s.entries[i]%maxBlocks] = true
		}
	}
	return marked
}

// hashKey hashes a JSON-escaped string, leaving the low bits free for a block
// number.
func hashKey(text []byte) uint32 {
	h := uint64(14695981039346656037) // FNV-1a
	for _, c := range text[:min(len(text), maxHashedBytes)] {
		h = (h ^ uint64(c)) * 1099511628211
	}
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	return uint32(h>>32) &^ (maxBlocks - 1)
}

// jsonEscape returns text as it appears in a line, without the quotes.
func jsonEscape(text string) []byte {
	b, err := json.Marshal(text)
	if err != nil || len(b) < 2 {
		return nil // unreachable: every string encodes
	}
	return b[1 : len(b)-1]
}

// stripKind returns the name part of kind:name, or all of text if it has no kind.
func stripKind(text []byte) []byte {
	_, name, found := bytes.Cut(text, []byte(":"))
	if !found {
		return text
	}
	return name
}

// searchKeys returns the index keys for terms, each of which may be a name or
// kind:name. Every matching line has at least one of them.
func searchKeys(terms []string) []uint32 {
	var keys []uint32
	for _, t := range terms {
		b := jsonEscape(t)
		keys = append(keys, hashKey(b), hashKey(stripKind(b)))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// appendLineKeys appends the index keys of a line's string values, and a marker key
// if the line is incomplete (see Record.partial). Times and chain hashes are never
// searched for, so they are skipped.
func appendLineKeys(keys []uint32, line []byte) []uint32 {
	if len(line) < linePrefixLen+lineSuffixLen {
		return keys
	}
	isTime, incomplete := false, false
	for text, name := range jsonStrings(line[linePrefixLen : len(line)-lineSuffixLen]) {
		switch {
		case name:
			isTime = string(text) == "time"
			switch string(text) {
			case moreTargets:
				incomplete = true
			case "changes":
				incomplete = false // the list of changes includes the omitted targets
			case moreChanges:
				keys = append(keys, hashKey(text))
			}
		case isTime || len(text) == 0:
		default:
			keys = append(keys, hashKey(text))
			if name := stripKind(text); len(name) < len(text) {
				keys = append(keys, hashKey(name))
			}
		}
	}
	if incomplete {
		keys = append(keys, hashKey([]byte(moreTargets)))
	}
	return keys
}

// jsonStrings yields the strings in a line, still escaped, and whether each is an
// object key.
func jsonStrings(line []byte) iter.Seq2[[]byte, bool] {
	return func(yield func([]byte, bool) bool) {
		for {
			begin := bytes.IndexByte(line, '"') + 1
			if begin == 0 {
				return
			}
			line = line[begin:]
			end := 0
			for end < len(line) && line[end] != '"' {
				if line[end] == '\\' {
					end++
				}
				end++
			}
			if end >= len(line) {
				return
			}
			text := line[:end]
			line = line[end+1:]
			if !yield(text, len(line) > 0 && line[0] == ':') {
				return
			}
		}
	}
}
