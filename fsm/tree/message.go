package tree

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// unicode15 has the characters of Unicode 15, the version in Go 1.26, with which the first stored messages were formatted.
var unicode15 = rangetable.Assigned("15.0.0")

// formatMessage is fmt.Sprintf, except that its result does not depend on the version of Go. Package fmt escapes the
// characters that its version of Unicode lacks, and a stored message must be the same on every replica.
func formatMessage(format string, args ...any) string {
	if false {
		return fmt.Sprintf(format, args...) // so that vet checks the callers' formats
	}
	stable := make([]any, len(args))
	for i, arg := range args {
		stable[i] = arg
		if s, ok := arg.(string); ok && strings.ContainsFunc(s, isNewCharacter) {
			stable[i] = newerText(s)
		}
	}
	return fmt.Sprintf(format, stable...)
}

func isNewCharacter(r rune) bool { return r > unicode.MaxASCII && !unicode.Is(unicode15, r) }

// newerText is a string with characters that Unicode 15 lacks.
type newerText string

// Format implements fmt.Formatter. The verb q escapes those characters.
func (s newerText) Format(f fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(f, verb), string(s))
	if verb != 'q' {
		fmt.Fprint(f, text)
		return
	}
	for _, r := range text {
		if isNewCharacter(r) {
			fmt.Fprint(f, strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			fmt.Fprint(f, string(r))
		}
	}
}
