package input

import (
	"bytes"
	"encoding/binary"
	"errors"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// bom is the byte-order mark that some editors put at the start of a file.
// Concatenated files may also have it in the middle.
const bom = "\ufeff"

// ErrWorkbook is the cause of Text's error for a spreadsheet in a binary format.
var ErrWorkbook = errors.New("the file is a spreadsheet workbook, but a text file is needed")

// Text returns content as UTF-8, with "\n" line endings and no byte-order mark at
// the start of any line. The file name is used in errors.
func Text(name string, content []byte) ([]byte, error) {
	if isWorkbook(content) {
		return nil, errorAt(name, 0, "%w", ErrWorkbook)
	}
	if tool := CompressedBy(content); tool != "" {
		return nil, errorAt(name, 0, "the file is compressed: unpack it first, with %s", tool)
	}
	text, err := decode(content)
	if err != nil {
		return nil, errorAt(name, 0, "%w", err)
	}
	if !utf8.Valid(text) {
		offset := 0
		for {
			r, size := utf8.DecodeRune(text[offset:])
			if r == utf8.RuneError && size == 1 {
				break
			}
			offset += size
		}
		return nil, errorAt(name, lineAt(text, offset), "the file is neither valid UTF-8 nor UTF-16: save it as UTF-8")
	}
	if offset := bytes.IndexByte(text, 0); offset >= 0 {
		return nil, errorAt(name, lineAt(text, offset), "the file contains a zero byte, so it is not a text file")
	}
	return text, nil
}

// decode normalises content like Text, but allows invalid UTF-8.
func decode(content []byte) ([]byte, error) {
	text, err := fromUTF16(content)
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	if bytes.Contains(text, []byte(bom)) {
		text = bytes.TrimPrefix(text, []byte(bom))
		text = bytes.ReplaceAll(text, []byte("\n"+bom), []byte("\n"))
	}
	return text, nil
}

var errTruncatedUTF16 = errors.New("the file looks like UTF-16, but ends in the middle of a character")

// fromUTF16 decodes content that starts with a UTF-16 byte-order mark or with an
// ASCII character encoded in UTF-16. It returns other content unchanged.
func fromUTF16(content []byte) ([]byte, error) {
	if len(content) < 2 {
		return content, nil
	}
	var order binary.ByteOrder
	switch first := [2]byte(content); {
	case first == [2]byte{0xff, 0xfe}, first[0] != 0 && first[1] == 0:
		order = binary.LittleEndian
	case first == [2]byte{0xfe, 0xff}, first[0] == 0 && first[1] != 0:
		order = binary.BigEndian
	default:
		return content, nil
	}
	if len(content)%2 != 0 {
		return nil, errTruncatedUTF16
	}
	text := make([]byte, 0, len(content)/2)
	for i := 0; i < len(content); i += 2 {
		r := rune(order.Uint16(content[i:]))
		if utf16.IsSurrogate(r) && i+4 <= len(content) {
			if r = utf16.DecodeRune(r, rune(order.Uint16(content[i+2:]))); r != unicode.ReplacementChar {
				i += 2
			}
		}
		text = utf8.AppendRune(text, r)
	}
	return text, nil
}

// lineAt returns the 1-based line number of the byte at offset.
func lineAt(text []byte, offset int) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }
