package render

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// YAML prints what JSON prints, in the same order. Whatever is a text there is one
// for every reader of YAML, with whatever characters.
func YAML(out io.Writer, value any) error {
	var b bytes.Buffer
	if err := JSON(&b, value); err != nil {
		return err
	}
	doc := document.FromJSON(b.Bytes())
	if doc == nil {
		return errors.New("the result can't be written as YAML")
	}
	BlockStyle(doc)
	return WriteYAML(out, doc)
}

// WriteYAML prints a YAML document.
func WriteYAML(out io.Writer, doc *yaml.Node) error {
	e := yaml.NewEncoder(out)
	e.SetIndent(2)
	if err := e.Encode(doc); err != nil {
		return err
	}
	return e.Close()
}

// notText is what readers of YAML 1.1, such as Python's, take for a number or for true, and
// the library does not: 0000:18:00.0 is 1080 to them.
var notText = lazyregexp.New(`^([-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?|[-+]?[0-9][0-9_]*(\.[0-9_]*)?([eE][-+]?[0-9]+)?|[-+]?\.[0-9_]+([eE][-+]?[0-9]+)?|` +
	`[-+]?0(b[01_]+|x[0-9a-fA-F_]+)|(?i:y|n|yes|no|on|off|true|false|null)|=|<<)$`)

// BlockStyle takes the style of JSON from a document, but for the quotes that are needed.
func BlockStyle(n *yaml.Node) {
	n.Style = 0
	if n.Tag == "!!str" && notText.MatchString(n.Value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, below := range n.Content {
		BlockStyle(below)
	}
}
