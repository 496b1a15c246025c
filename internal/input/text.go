package input

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// bom is the byte-order mark. Concatenated files can have it in the middle.
const bom = "\ufeff"

const replacement = string(utf8.RuneError)

// Text returns content as UTF-8, with "\n" line endings and no byte-order mark at
// the start of any line. The file name is used in errors.
func Text(name string, content []byte) ([]byte, error) {
	text, number := decode(content), 0
	isDamaged := isDamagedUTF16(content)
	for line := range bytes.Lines(text) {
		number++
		if bytes.IndexByte(line, 0) >= 0 {
			return nil, errorAt(name, number, "the file is not text in UTF-8, since it has a zero byte: if it is compressed, a workbook or in another encoding, convert it")
		}
		if !utf8.Valid(line) || (isDamaged && bytes.Contains(line, []byte(replacement))) {
			return nil, errorAt(name, number, "the file is not text in UTF-8: if it is compressed, a workbook or in another encoding, convert it")
		}
	}
	return text, nil
}

// isDamagedUTF16 reports whether content is UTF-16 with half a character, which decode turns into a replacement character.
func isDamagedUTF16(content []byte) bool {
	order := unicode.LittleEndian
	if bytes.HasPrefix(content, []byte("\xfe\xff")) {
		order = unicode.BigEndian
	} else if !bytes.HasPrefix(content, []byte("\xff\xfe")) {
		return false
	}
	codec := unicode.UTF16(order, unicode.IgnoreBOM)
	again, _, err := transform.Bytes(transform.Chain(codec.NewDecoder(), codec.NewEncoder()), content)
	return err != nil || !bytes.Equal(again, content)
}

// decode normalises content like Text, but allows invalid UTF-8.
func decode(content []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // it replaces what it cannot decode
	for _, lineEnd := range []string{"\r\n", "\r", "\n" + bom} {
		if bytes.Contains(text, []byte(lineEnd)) { // ReplaceAll always copies, and a farm file can be large
			text = bytes.ReplaceAll(text, []byte(lineEnd), []byte("\n"))
		}
	}
	return text
}
