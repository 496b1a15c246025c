package document

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// searchMax is how many bytes are read again, all attempts together, to find the line of an
// error. It is enough for the largest files of ordinary form.
const searchMax = 32 << 20

// entryForm is how an entry begins at the left edge. What follows can be read without what stands
// before, but for anchors.
var entryForm = lazyregexp.New(`^(- |[\w-]+:(\s|$))`)

// lineOf finds the line where an error of the library begins: the first one up to which the text
// has it. It is 0 where that takes too long.
func lineOf(text []byte, words string) int {
	ends := []int{0}
	for i, c := range text {
		if c == '\n' {
			ends = append(ends, i+1)
		}
	}
	ends = append(ends, len(text))
	good, bad, from, read := 0, len(ends)-1, 0, 0
	try := func(from, to int) (is bool, err error) {
		read += to - from
		_, err = parse(text[from:to])
		return err != nil && libraryLine.ReplaceAllString(err.Error(), "") == words, err
	}
	guess := jsonLine(text)
	for bad-good > 1 {
		at := (good + bad) / 2
		if good < guess && guess < bad {
			at = guess
			guess--
		}
		is, err := try(from, ends[at])
		if from > 0 && err != nil && !is { // the words may depend on what stands before
			is, err = try(0, ends[at])
		}
		if read > searchMax {
			return 0
		}
		if is {
			bad = at
			continue
		}
		if err == nil && !bytes.ContainsAny(text, "&*") {
			for line := at - 1; ends[line] > from; line-- {
				if entryForm.Match(text[ends[line]:ends[line+1]]) {
					from = ends[line]
					break
				}
			}
		}
		good = at
	}
	return bad
}

// jsonLine is where a text ceases to be JSON. What programs write has its error there.
func jsonLine(text []byte) int {
	var broken *json.SyntaxError
	if !errors.As(json.Unmarshal(text, new(json.RawMessage)), &broken) {
		return 0
	}
	return 1 + bytes.Count(text[:min(int(broken.Offset), len(text))], []byte("\n"))
}
