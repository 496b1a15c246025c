package jsontext

import (
	"fmt"
	"unicode/utf8"
)

// InvalidUTF8 describes the first invalid UTF-8 in s, in Python's wording. It
// returns "" if s is valid.
func InvalidUTF8(s string) string {
	pos := 0
	for pos < len(s) {
		r, n := utf8.DecodeRuneInString(s[pos:])
		if r == utf8.RuneError && n == 1 {
			break
		}
		pos += n
	}
	if pos == len(s) {
		return ""
	}
	reason, end := "invalid start byte", pos+1
	if want := continuationBytes(s[pos]); want > 0 {
		// Include the valid prefix of the character.
		for end < len(s) && end-pos <= want && isRunePrefix(s[pos:end+1]) {
			end++
		}
		reason = "invalid continuation byte"
		if end == len(s) {
			reason = "unexpected end of data"
		}
	}
	if end == pos+1 {
		return fmt.Sprintf("'utf-8' codec can't decode byte 0x%02x in position %d: %s", s[pos], pos, reason)
	}
	return fmt.Sprintf("'utf-8' codec can't decode bytes in position %d-%d: %s", pos, end-1, reason)
}

// continuationBytes returns how many bytes follow the first byte of a multi-byte
// character, or 0 if first cannot start one.
func continuationBytes(first byte) int {
	switch {
	case first >= 0xc2 && first < 0xe0:
		return 1
	case first >= 0xe0 && first < 0xf0:
		return 2
	case first >= 0xf0 && first < 0xf5:
		return 3
	}
	return 0
}

// isRunePrefix reports whether s is a proper prefix of a valid character.
func isRunePrefix(s string) bool { return !utf8.FullRuneInString(s) }
