package confusable

import (
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// FindSimilar returns the first of names that differs from name but is easily taken for it. Beyond what
// NormalizeName ignores, it ignores case, repeated blanks, the choice of separator, and Cyrillic or Greek
// letters that look like Latin ones. That is reason for a warning, but not for a rejection.
func FindSimilar(name string, names []string) (other string, found bool) {
	want := skeleton(name)
	for _, other := range names {
		if other != name && skeleton(other) == want {
			return other, true
		}
	}
	return "", false
}

// Each letter of foreignLetters looks like the one at its position in latinLetters.
const (
	foreignLetters = "АВЕКМНОРСТХаеорсухіјѕΑΒΕΖΗΙΚΜΝΟΡΤΥΧο"
	latinLetters   = "abekmhopctxaeopcyxijsabezhikmnoptyxo"
	// bytesPerForeignLetter is the length of each in UTF-8.
	bytesPerForeignLetter = 2
)

func skeleton(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(" _.", r) {
			return '-'
		}
		for _, variant := range []rune{r, unicode.ToUpper(r), unicode.ToLower(r)} {
			if i := strings.IndexRune(foreignLetters, variant); i >= 0 {
				return rune(latinLetters[i/bytesPerForeignLetter])
			}
		}
		return unicode.ToLower(r)
	}, strings.Join(strings.Fields(norm.NFKC.String(NormalizeName(name))), " "))
}

// Describe returns the text of a warning about a result of FindSimilar. kind is a noun such as "user".
func Describe(kind, name, other string) string {
	return fmt.Sprintf("the %s %+q looks like %+q, but they are different names", kind, name, other)
}
