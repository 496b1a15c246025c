package document

import (
	"fmt"
	"iter"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// Value is a part of a document. Files whose keys are not known beforehand are read by
// its methods; all others by Into, which a Value may also be a part of. The zero Value
// is empty.
type Value struct {
	doc   *document
	node  *yaml.Node
	entry string
	line  int // of its key, if it has one
}

// Empty reports whether there is no value: nothing behind the key, ~ or null.
func (v Value) Empty() bool { return v.node == nil || isNull(v.node) }

// Refuse is an error about the value, with file, line and entry.
func (v Value) Refuse(format string, args ...any) error {
	if v.doc == nil {
		return fmt.Errorf(format, args...)
	}
	return v.doc.refuse(v.line, v.entry, format, args...)
}

// Text is a single value as it was typed; false for a list, a map, and an empty value.
func (v Value) Text() (string, bool) {
	if v.Empty() || v.node.Kind != yaml.ScalarNode {
		return "", false
	}
	return v.node.Value, true
}

// IsText reports whether YAML takes the value for a text: not for a number, true, a time.
func (v Value) IsText() bool { return v.node != nil && v.node.ShortTag() == "!!str" }

// List is the elements of a list; false for what is none.
func (v Value) List() ([]Value, bool) {
	if v.node == nil || v.node.Kind != yaml.SequenceNode {
		return nil, false
	}
	all := make([]Value, len(v.node.Content))
	for i, n := range v.node.Content {
		all[i] = v.below(element(v.entry, i), n.Line, n)
	}
	return all, true
}

// Keys are the keys of a map with their values, in the file's order. The error is
// about what is no map, or has a key twice.
func (v Value) Keys() (iter.Seq2[string, Value], error) {
	if v.Empty() {
		return func(func(string, Value) bool) {}, nil
	}
	pairs, err := v.pairs(0)
	if err != nil {
		return nil, err
	}
	return func(yield func(string, Value) bool) {
		for _, p := range pairs {
			if !yield(p.key.Value, v.below(below(v.entry, p.key.Value), p.key.Line, p.value)) {
				return
			}
		}
	}, nil
}

// below is a value within this one. An alias stands for what it names.
func (v Value) below(entry string, line int, n *yaml.Node) Value {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return Value{doc: v.doc, node: n, entry: entry, line: line}
}

type pair struct{ key, value *yaml.Node }

// mergesMax bounds merge keys within merge keys.
const mergesMax = 32

// pairs are the keys of a map, behind them those that merge keys (<<) bring.
func (v Value) pairs(depth int) ([]pair, error) {
	n := v.node
	if n.Kind != yaml.MappingNode {
		return nil, v.Refuse("keys with values are needed%s", v.insteadOfKeys())
	}
	if depth > mergesMax {
		return nil, v.Refuse("too many merge keys are within each other")
	}
	all, merged, seen := make([]pair, 0, len(n.Content)/2), []*yaml.Node(nil), make(map[string]bool, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := v.below(v.entry, n.Content[i].Line, n.Content[i]), n.Content[i+1]
		switch {
		case key.node.Kind != yaml.ScalarNode:
			return nil, key.Refuse("a key must be a single word")
		case key.node.ShortTag() == "!!merge":
			if from := v.below(v.entry, 0, value).node; from.Kind == yaml.SequenceNode {
				merged = append(merged, from.Content...)
			} else {
				merged = append(merged, from)
			}
			continue
		case seen[key.node.Value] && !(i > 0 && parted(n.Content[i-1], key.node, value)):
			return nil, key.Refuse("key %q is given twice", key.node.Value)
		}
		seen[key.node.Value] = true
		if n := len(all); n > 0 && parted(all[n-1].value, key.node, value) {
			return nil, key.parted(all[n-1].value)
		}
		all = append(all, pair{key.node, value})
	}
	for _, from := range merged {
		more, err := v.below(v.entry, from.Line, from).pairs(depth + 1)
		if err != nil {
			return nil, err
		}
		for _, p := range more {
			if !seen[p.key.Value] {
				seen[p.key.Value] = true
				all = append(all, p)
			}
		}
	}
	return all, nil
}

// parted reports whether a key without a value is the rest of a number: within { } a
// comma ends a value, so that {total: 16,384} is a total of 16, and an empty 384.
func parted(before, key, value *yaml.Node) bool {
	if before.Kind != yaml.ScalarNode || before.Style != 0 || key.Style != 0 || value.Kind != yaml.ScalarNode || value.Value != "" || value.Style != 0 {
		return false
	}
	return before.Value != "" && isDigit(before.Value[len(before.Value)-1]) && key.Value != "" && isDigit(key.Value[0])
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func (v Value) parted(before *yaml.Node) error {
	const why = "within { } a comma ends a value: leave it out of the number, or put the number into quotes"
	if v.doc.private {
		return v.Refuse(why)
	}
	return v.Refuse("%s,%s: %s", before.Value, v.node.Value, why)
}

// unspaced is a key and a value with nothing between.
var unspaced = lazyregexp.New(`^\w+[:=]\S`)

// insteadOfKeys says what stands where keys belong. It never quotes it.
func (v Value) insteadOfKeys() string {
	switch {
	case v.node.Kind == yaml.SequenceNode:
		return ", not a list"
	case iniForm.MatchString(v.node.Value):
		return ": " + iniWords
	case columnsForm.MatchString(v.node.Value):
		return ": " + columnsWords
	case unspaced.MatchString(v.node.Value):
		return ": a colon and a space belong between them"
	}
	return ""
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// entryWord begins the place of what is in a list that is the whole file.
const entryWord = "entry "

func element(entry string, i int) string {
	if entry == "" {
		return fmt.Sprintf("%s%d", entryWord, i+1)
	}
	return fmt.Sprintf("%s[%d]", entry, i)
}

func below(entry, key string) string {
	switch {
	case entry == "":
		return key
	case strings.HasPrefix(entry, entryWord) && !strings.Contains(entry, ": "):
		return entry + ": " + key
	}
	return entry + "." + key
}
