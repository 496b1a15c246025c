package confusable

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// AggregateKey maps names of aggregates that look the same to one string. It ignores case, and all that NormalizeName ignores.
// Other names may differ only in case, because programs generate them, as with the interfaces enp1s0 and enP1s0.
func AggregateKey(name string) string { return strings.ToLower(NormalizeName(name)) }

// NormalizeName returns the plain spelling of a name. It ignores Unicode composition,
// surrounding white space, and the style of quotes and dashes. It may be used before a command is
// proposed but never while one is applied, because Unicode tables change between versions.
func NormalizeName(name string) string {
	if isNormalASCII(name) {
		return name
	}
	name = strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.Is(unicode.Cf, r): // zero-width
			return -1
		case strings.ContainsRune("“”„‟«»", r):
			return '"'
		case strings.ContainsRune("‘’‚‛", r):
			return '\''
		case r >= '\u2010' && r <= '\u2014', r == '\u2212':
			return '-'
		}
		return r
	}, norm.NFC.String(name)))
	if inner := strings.Trim(name, `"`); len(inner) == len(name)-2 {
		return inner
	}
	return name
}

// isNormalASCII reports whether name is ASCII that NormalizeName would leave unchanged.
func isNormalASCII(name string) bool {
	for i := range len(name) {
		if name[i] >= utf8.RuneSelf || name[i] < ' ' || name[i] == '"' {
			return false
		}
	}
	return !strings.HasPrefix(name, " ") && !strings.HasSuffix(name, " ")
}
