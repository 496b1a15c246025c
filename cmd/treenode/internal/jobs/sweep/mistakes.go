package sweep

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file recognizes values of --each that were probably meant differently. Any text can be a value, so these are
// only warnings.

const (
	quoteMarks = "\"'`“”„‘’«»"
	// maxComparedValues is how many values are compared with a possible heading. Each comparison may access the file system.
	maxComparedValues = 20
)

// mistake describes the first probable mistake among the values, or returns "".
func (a Axis) mistake() string {
	if a.file != "" && a.hasHeading() {
		return fmt.Sprintf("the first line of %s, %q, looks like a heading, but it is a value and gets a job; remove it from the file", a.file, a.Values[0])
	}
	if value := a.Values[0]; len(a.Values) == 1 {
		switch {
		case a.file == "" && isRegularFile(value):
			return fmt.Sprintf("the name %q is the only value; for a job for each line of that file, write %s=@%[1]s", value, a.Name)
		case strings.ContainsAny(value[:1], "[({"):
			return a.bracketMistake(value)
		case isListOfNumbers(value):
			return fmt.Sprintf("%q is one value; %s", value, a.format())
		}
	}
	for _, value := range a.Values {
		first, _ := utf8.DecodeRuneInString(value)
		switch {
		case !hasBalancedBrackets(value):
			return a.bracketMistake(value)
		case strings.ContainsRune(quoteMarks, first):
			return fmt.Sprintf("the quotes in %s are a part of the value; %s", value, a.format())
		case isPattern(value):
			return fmt.Sprintf("the pattern %q is not expanded; write the names into a file, as with \"ls -d %[1]s >list\", and give %s=@list", value, a.Name)
		case a.file != "" && first == '#':
			return fmt.Sprintf("the line %q of %s is a value and gets a job, because the file can't have comments", value, a.file)
		case a.file != "" && (strings.ContainsAny(value[len(value)-1:], ",;") || strings.Contains(value, "\t")):
			return fmt.Sprintf("the line %q of %s is one value, with its separators; save only one column", value, a.file)
		}
	}
	return ""
}

func (a Axis) bracketMistake(value string) string {
	return fmt.Sprintf("the brackets in %q are a part of the value; %s", value, a.format())
}

// format says how the values should be written.
func (a Axis) format() string {
	if a.file != "" {
		return "put one plain value on each line of " + a.file
	}
	return fmt.Sprintf("write a plain list with commas, as in %s=0.1,0.01, or a range such as 1..50", a.Name)
}

// hasHeading reports whether the first value is the name of the axis, or of another kind than the values after it.
func (a Axis) hasHeading() bool {
	if len(a.Values) < 2 {
		return false
	}
	first, rest := a.Values[0], a.Values[1:min(len(a.Values), maxComparedValues)]
	if title := strings.Trim(first, quoteMarks+"#: "); strings.EqualFold(title, a.Name) || strings.EqualFold(title, a.Name+"s") {
		return true
	}
	hasDigit := func(value string) bool { return strings.ContainsAny(value, "0123456789") }
	hasExtension := func(value string) bool { return filepath.Ext(value) != "" }
	hasSlash := func(value string) bool { return strings.Contains(value, "/") }
	isLower := func(value string) bool { return value == strings.ToLower(value) }
	isPath := func(value string) bool {
		_, err := os.Stat(value)
		return err == nil
	}
	onlyRestIs := func(kind func(string) bool) bool {
		return !kind(first) && !slices.ContainsFunc(rest, func(value string) bool { return !kind(value) })
	}
	if onlyRestIs(isNumber) {
		return true
	}
	if hasDigit(first) || hasExtension(first) || hasSlash(first) { // a heading is made of plain words
		return false
	}
	kinds := []func(string) bool{hasExtension, hasSlash}
	if len(rest) > 1 { // these tests need more than one other value
		kinds = append(kinds, hasDigit, isPath, isLower)
	}
	return slices.ContainsFunc(kinds, onlyRestIs)
}

func isNumber(value string) bool {
	_, err := strconv.ParseFloat(value, 64)
	return err == nil
}

func isListOfNumbers(value string) bool {
	fields := strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(" \t,;", r) })
	return len(fields) > 1 && !slices.ContainsFunc(fields, func(field string) bool { return !isNumber(field) })
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func hasBalancedBrackets(value string) bool {
	difference := func(open, closing string) int { return strings.Count(value, open) - strings.Count(value, closing) }
	return cmp.Or(difference("[", "]"), difference("(", ")"), difference("{", "}")) == 0
}

// isPattern reports whether a value looks like a pattern of file names. A "?" is common in sentences and addresses, so
// it counts only if files match.
func isPattern(value string) bool {
	if strings.ContainsAny(value, " \t") || !strings.ContainsAny(value, "*?[") {
		return false
	}
	if strings.Contains(value, "*") {
		return true
	}
	if !strings.ContainsAny(value, "/.") {
		return false
	}
	matches, _ := filepath.Glob(value) // a malformed pattern is an ordinary value
	return len(matches) > 0
}
