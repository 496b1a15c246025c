package document

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// valuesMax bounds what anchors may multiply a file to.
const valuesMax = 1 << 20

// document is what all values of a file share.
type document struct {
	name    string
	private bool
	choices map[reflect.Type]string
	readers map[reflect.Type]func(Value, reflect.Value) error
	values  int
}

// Option says something about a document before it is read.
type Option func(*document)

// Private keeps values out of errors: the file holds secrets.
func Private() Option { return func(d *document) { d.private = true } }

// OneOf says that of the struct T exactly one field is set, and what it is called.
func OneOf[T any](what string) Option {
	return func(d *document) { d.choices[reflect.TypeFor[T]()] = what }
}

// By says how a value of type T is read, where more is meant than its fields say.
func By[T any](read func(Value, *T) error) Option {
	return func(d *document) {
		d.readers[reflect.TypeFor[T]()] = func(v Value, to reflect.Value) error { return read(v, to.Addr().Interface().(*T)) } //nolint:errcheck // by its type
	}
}

// Read reads a file. The name is for errors, which are *input.Error. A file without a
// value is an empty Value, and no error.
func Read(name string, content []byte, options ...Option) (Value, error) {
	d := &document{name: name, choices: map[reflect.Type]string{}, readers: map[reflect.Type]func(Value, reflect.Value) error{}}
	for _, o := range options {
		o(d)
	}
	text, err := input.Text(name, content)
	if err != nil {
		return Value{}, err
	}
	if node := FromJSON(text); node != nil {
		if line := loneSurrogate(text); line > 0 {
			return Value{}, d.refuse(line, "", "half of a UTF-16 pair is not a character")
		}
		return Value{doc: d, node: node, line: node.Line}, nil
	}
	found, err := parse(text)
	if err != nil {
		return Value{}, d.syntax(text, err)
	}
	v := Value{doc: d}
	for _, node := range found {
		switch {
		case isNull(node.Content[0]):
		case v.node != nil:
			return Value{}, d.refuse(node.Line, "", "there must be one document only, and another one begins here")
		default:
			v.node, v.line = node.Content[0], node.Content[0].Line
		}
	}
	return v, nil
}

// parse reads all documents of a text.
func parse(text []byte) ([]*yaml.Node, error) {
	var found []*yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var node yaml.Node
		err := d.Decode(&node)
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return found, err
		}
		found = append(found, &node)
	}
}

func (d *document) refuse(line int, entry, format string, args ...any) error {
	return &input.Error{File: d.name, Line: line, Entry: entry, Err: fmt.Errorf(format, args...)}
}

var libraryLine = lazyregexp.New(`^yaml: (line \d+: )?`)

// causes are the library's words that people can do little with, in others.
var causes = map[string]string{
	"did not find expected <document start>":                       "it belongs to nothing above: the first line is indented more, or a document has ended",
	"found character that cannot start any token":                  "a value can't begin with this character without quotes",
	"found a tab character that violates indentation":              tabbed,
	"found a tab character where an indentation space is expected": tabbed,
	"mapping values are not allowed in this context":               "a key can't stand here: the line is indented wrongly, or a value with \": \" in it needs quotes",
}

const tabbed = "a tab: YAML is indented with spaces only"

// iniForm is a line of an INI file, which many services have their settings in.
var iniForm = lazyregexp.New(`(?m)^(\[[\w.:-]+\][ \t]*$|[\w-]+[ \t]*=[ \t]*\S)`)

// columnsForm is a line of a spreadsheet, or of a table as commands draw them.
var columnsForm = lazyregexp.New(`^(\+-+[-+]*\+|("[^"]*"|[\w .:-]+)([,;\t]("[^"]*"|[\w .:-]*))+)(\s|$)`)

const columnsWords = "these are columns, as spreadsheets and tables have them: YAML or JSON is needed, which many commands write with \"-f json\" or \"-o json\""

const iniWords = "this is the form of an INI file: write \"key: value\" in place of \"key = value\", and no [section]"

// slips are what a line has that no YAML may have, and that the library has no words for.
var slips = []struct {
	form  *lazyregexp.Regexp
	words string
}{
	{lazyregexp.New(`^ *\t`), tabbed},
	{lazyregexp.New("^ *(```|~~~)"), "the fence around the text was copied with it: leave it out"},
	{lazyregexp.New(`^"[^"]*"[,;\t]"`), columnsWords},
	{lazyregexp.New(`^\s*(//|/\*)`), "a comment begins with #, and in JSON there are none"},
	{lazyregexp.New(`^ *(- *)?([\w-]+:)?[\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}]`), "a space in it is a word processor's (U+00A0 or the like), and has to be an ordinary one"},
}

// slipIn are the words for what is wrong with a line, if it is one of the slips.
func slipIn(text []byte, line int) string {
	lines := bytes.SplitN(text, []byte("\n"), line+1)
	if line < 1 || len(lines) < line {
		return ""
	}
	for _, s := range slips {
		if s.form.Match(lines[line-1]) {
			return s.words
		}
	}
	return ""
}

// syntax is the library's error, with the line where it begins to be one: the library
// counts from the begin of what it is in, and differently from error to error.
func (d *document) syntax(text []byte, err error) error {
	words := libraryLine.ReplaceAllString(err.Error(), "")
	line := lineOf(text, words)
	if slip := slipIn(text, line); slip != "" {
		words = slip
	} else if slip := slipIn(text, line-1); slip != "" { // whose value goes on in the next one
		words, line = slip, line-1
	} else if cause := causes[words]; cause != "" {
		words = cause
	}
	if at := iniForm.FindIndex(text); at != nil {
		words, line = iniWords, 1+bytes.Count(text[:at[0]], []byte("\n"))
	}
	if strings.HasPrefix(words, "unknown anchor") { // the library quotes what may be a password
		words = "a value that begins with * needs quotes"
	}
	return d.refuse(line, "", "%s", words)
}
