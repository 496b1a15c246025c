package phrase

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellCommand returns a command line that is safe to paste. names may be untrusted: none can be
// parsed as a flag, end the line or move the cursor. flags alternates names and values.
func ShellCommand(command string, names []string, flags ...string) string {
	all := slices.Concat(names, flags)
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "-") }) {
		all = slices.Concat(flags, []string{"--"}, names)
	}
	for _, word := range all {
		command += " " + ShellQuote(word)
	}
	return command
}

// ShellQuote quotes word for a POSIX shell. For unprintable characters it uses $'…', which most
// shells support.
func ShellQuote(word string) string {
	special := func(r rune) bool {
		isLower := 'a' <= r && r <= 'z'
		isUpper := 'A' <= r && r <= 'Z'
		isDigit := '0' <= r && r <= '9'
		return !isLower && !isUpper && !isDigit && !strings.ContainsRune("@%+=:,./_-", r)
	}
	hidden := func(r rune) bool { return !unicode.IsGraphic(r) }
	switch {
	case word != "" && !strings.ContainsFunc(word, special):
		return word
	case utf8.ValidString(word) && !strings.ContainsFunc(word, hidden):
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for len(word) > 0 {
		r, size := utf8.DecodeRuneInString(word)
		invalid := r == utf8.RuneError && size == 1
		switch {
		case invalid || hidden(r):
			for _, c := range []byte(word[:size]) {
				fmt.Fprintf(&b, `\%03o`, c)
			}
		case r == '\'' || r == '\\':
			b.WriteString(`\` + word[:size])
		default:
			b.WriteString(word[:size])
		}
		word = word[size:]
	}
	return "$'" + b.String() + "'"
}
