package main

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	goDuration = regexp.MustCompile(`^(\d+(\.\d+)?(h|m|s|ms|µs))+$`)
	longNumber = regexp.MustCompile(`^(\(?\d+)(\d{3}(,\d{3})*(x|/s)?\)?)$`)
)

// formatRow makes the numbers in a table row or note uniform, whichever program printed it: durations have
// three digits, and large numbers have commas.
func formatRow(row string) string {
	words := strings.Split(row, " ")
	for i, word := range words {
		word, hadComma := strings.CutSuffix(word, ",")
		if d, err := time.ParseDuration(word); err == nil && goDuration.MatchString(word) {
			word = formatDuration(d)
		}
		for longNumber.MatchString(word) {
			word = longNumber.ReplaceAllString(word, "$1,$2")
		}
		if hadComma {
			word += ","
		}
		words[i] = word
	}
	return strings.Join(words, " ")
}

func formatDuration(d time.Duration) string {
	switch {
	case d >= 100*time.Second:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d.Round(time.Millisecond) >= time.Second:
		return fmt.Sprintf("%.3g s", d.Seconds())
	}
	return fmt.Sprintf("%.3g ms", d.Seconds()*1000)
}
