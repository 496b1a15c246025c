package document

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// maxSearchBytes limits the total bytes re-parsed to find the line of an error. It
// is enough for the largest files with an ordinary layout.
const maxSearchBytes = 32 << 20

// topLevelEntryPattern matches the start of an unindented entry. Parsing can start
// there, unless the file uses anchors.
var topLevelEntryPattern = lazyregexp.New(`^(- |[\w-]+:(\s|$))`)

// findErrorLine bisects for the shortest prefix of text that fails to parse with
// the message msg, and returns its last line. It returns 0 if the search exceeds
// maxSearchBytes.
func findErrorLine(text []byte, msg string) int {
	lineEnds := []int{0}
	for i, c := range text {
		if c == '\n' {
			lineEnds = append(lineEnds, i+1)
		}
	}
	lineEnds = append(lineEnds, len(text))
	good, bad, from, bytesParsed := 0, len(lineEnds)-1, 0, 0
	try := func(from, to int) (matches bool, err error) {
		bytesParsed += to - from
		_, err = parse(text[from:to])
		return err != nil && yamlErrorPrefix.ReplaceAllString(err.Error(), "") == msg, err
	}
	guess := jsonErrorLine(text)
	for bad-good > 1 {
		mid := (good + bad) / 2
		if good < guess && guess < bad {
			mid = guess
			guess--
		}
		matches, err := try(from, lineEnds[mid])
		if from > 0 && err != nil && !matches { // the message may depend on earlier lines
			matches, err = try(0, lineEnds[mid])
		}
		if bytesParsed > maxSearchBytes {
			return 0
		}
		if matches {
			bad = mid
			continue
		}
		if err == nil && !bytes.ContainsAny(text, "&*") {
			for line := mid - 1; lineEnds[line] > from; line-- {
				if topLevelEntryPattern.Match(text[lineEnds[line]:lineEnds[line+1]]) {
					from = lineEnds[line]
					break
				}
			}
		}
		good = mid
	}
	return bad
}

// jsonErrorLine returns the line of the first JSON syntax error, or 0. For
// generated files, which are usually JSON, that is a good first guess.
func jsonErrorLine(text []byte) int {
	var syntaxErr *json.SyntaxError
	if !errors.As(json.Unmarshal(text, new(json.RawMessage)), &syntaxErr) {
		return 0
	}
	return 1 + bytes.Count(text[:min(int(syntaxErr.Offset), len(text))], []byte("\n"))
}
