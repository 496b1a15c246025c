package mailtext

import (
	"encoding/hex"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

var (
	softBreak       = lazyregexp.New(`=\r?\n`)
	quotedPrintable = lazyregexp.New(`=[0-9A-F]{2}`)
	// markup matches HTML tags and entities, and the escapes for white space in JSON.
	markup = lazyregexp.New(`</?[A-Za-z][^<>]*>|&#?\w+;|\\[nrt]`)
	// Word processors turn two hyphens into a dash.
	dashes = strings.NewReplacer("\u2010", "-", "\u2011", "-", "\u2013", "--", "\u2014", "--")
)

// Readings returns the ways to read text, the literal one first. The caller's checksum decides between
// them. Each has only ASCII letters, digits and the characters of punctuation. That removes line breaks,
// indentation, quote marks and invisible characters, and decodes UTF-16 and UTF-32.
func Readings(text, punctuation string) []string {
	text = strings.ReplaceAll(text, "\x00", "")
	decoded := quotedPrintable.ReplaceAllStringFunc(softBreak.ReplaceAllString(text, ""), func(escape string) string {
		b, _ := hex.DecodeString(escape[1:]) // the pattern has checked it
		return string(b)
	})
	decoded = dashes.Replace(markup.ReplaceAllString(decoded, ""))
	keep := func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', strings.ContainsRune(punctuation, r):
			return r
		}
		return -1
	}
	return []string{strings.Map(keep, text), strings.Map(keep, decoded)}
}
