package document

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file finds list entries that are indented too far. That is valid YAML: such a line continues the unquoted
// text before it, so the entries 100 and 3000 become the range "100 - 3000".

// entryMarkPattern matches the first word of a line that is meant as a list entry: a dash, alone or before a number
// or an address. Before another word, a dash may begin a command's option.
var entryMarkPattern = lazyregexp.New(`^[` + dashes + `]($|[0-9]|[[:xdigit:]]*:|[[:xdigit:]]{2}-)`)

// dashes are the hyphen, and what word processors make of it. Each can separate the ends of a range.
const dashes = "-\u2013\u2014"

// joinedEntry returns the line of the first list entry that YAML has joined to a text below root, and that text's
// node. It returns nil if there is none. root must have been parsed from text.
func joinedEntry(text []byte, root *yaml.Node) (line int, joinedTo *yaml.Node) {
	var suspects []*yaml.Node
	var visit func(*yaml.Node)
	visit = func(n *yaml.Node) {
		isUnquoted := n.Kind == yaml.ScalarNode && n.Style&^yaml.TaggedStyle == 0
		if isUnquoted && strings.ContainsAny(n.Value, dashes) && len(strings.Fields(n.Value)) > 1 {
			if last := len(suspects) - 1; last >= 0 && suspects[last].Line == n.Line { // only a line's last text can continue
				suspects = suspects[:last]
			}
			suspects = append(suspects, n)
		}
		for _, child := range n.Content {
			visit(child)
		}
	}
	visit(root)
	line = 1
	for _, n := range suspects {
		for ; line < n.Line; line++ {
			_, text, _ = bytes.Cut(text, []byte("\n"))
		}
		if offset := entryWithin(n, text); offset > 0 {
			return line + offset, n
		}
	}
	return 0, nil
}

// entryWithin returns how many lines after its first the unquoted scalar n has a list entry, or 0. text begins with n's
// first line. A node does not tell where it ends, so this counts its words.
func entryWithin(n *yaml.Node, text []byte) (offset int) {
	for range n.Column - 1 {
		_, size := utf8.DecodeRune(text)
		text = text[size:]
	}
	numWords, numSeen := len(strings.Fields(n.Value)), 0
	for line := range bytes.Lines(text) {
		for i, word := range bytes.Fields(line) {
			if word[0] == '#' {
				break
			}
			if i == 0 && numSeen > 0 && entryMarkPattern.MatchString(string(word)) {
				return offset
			}
			if isAnchorOrTag := numSeen == 0 && (word[0] == '&' || word[0] == '!'); !isAnchorOrTag {
				numSeen++
			}
			if numSeen == numWords {
				return 0
			}
		}
		offset++
	}
	return 0
}

// checkIndentation returns an error if YAML has joined a list entry to a text below root.
func (d *document) checkIndentation(text []byte, root *yaml.Node) error {
	line, joinedTo := joinedEntry(text, root)
	if joinedTo == nil {
		return nil
	}
	path, _ := pathTo(joinedTo, root, "")
	return d.errorAt(line, path, "this list entry would be joined to the value in line %d: give all entries of a list the same indentation, "+
		"and begin the first on a line of its own. If the lines are one text, put it in quotes", joinedTo.Line)
}

// pathTo returns the path of target, if that is n or below it. path is that of n.
func pathTo(target, n *yaml.Node, path string) (_ string, found bool) {
	if n == target {
		return path, true
	}
	for i, child := range n.Content {
		childPath := path
		if n.Kind == yaml.SequenceNode {
			childPath = elementPath(path, i)
		} else if i%2 == 1 {
			childPath = keyPath(path, n.Content[i-1].Value)
		}
		if childPath, found = pathTo(target, child, childPath); found {
			return childPath, true
		}
	}
	return "", false
}
