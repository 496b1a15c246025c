package phrase

import (
	"fmt"
	"strings"
)

// maxNamed limits the texts that SomeOf quotes.
const maxNamed = 10

// Count formats n with a noun, which is in the plural unless n is 1, as in "2 GPUs" or "3 classes".
func Count[T int | int64](n T, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "s"):
		noun += "es"
	default:
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// QuotedList quotes names and joins them.
func QuotedList(names []string) string {
	quotes := make([]string, len(names))
	for i, name := range names {
		quotes[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(quotes, ", ")
}

// SomeOf quotes the first few texts.
func SomeOf(texts []string) string {
	if len(texts) <= maxNamed {
		return QuotedList(texts)
	}
	return fmt.Sprintf("%s and %d more", QuotedList(texts[:maxNamed]), len(texts)-maxNamed)
}
