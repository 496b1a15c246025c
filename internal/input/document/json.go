package document

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// FromJSON parses a JSON object or array into YAML nodes. It returns nil for any
// other input. The YAML parser accepts most JSON, but not UTF-16 surrogate pairs.
func FromJSON(text []byte) *yaml.Node {
	if !looksLikeJSON(text) || !json.Valid(text) {
		return nil
	}
	r := &jsonReader{text: text, line: 1, tokens: json.NewDecoder(bytes.NewReader(text))}
	r.tokens.UseNumber()
	return r.value()
}

type jsonReader struct {
	text         []byte
	tokens       *json.Decoder
	offset, line int
}

// value reads the next value. The input must be valid JSON.
func (r *jsonReader) value() *yaml.Node {
	token, err := r.tokens.Token()
	if err != nil {
		return nil // unreachable after json.Valid
	}
	end := int(r.tokens.InputOffset())
	r.line += bytes.Count(r.text[r.offset:end], []byte("\n"))
	r.offset = end
	node := &yaml.Node{Kind: yaml.ScalarNode, Line: r.line}
	switch token := token.(type) {
	case json.Delim:
		node.Kind, node.Tag = yaml.MappingNode, "!!map"
		if token == '[' {
			node.Kind, node.Tag = yaml.SequenceNode, "!!seq"
		}
		for r.tokens.More() {
			node.Content = append(node.Content, r.value())
		}
		_, _ = r.tokens.Token() // the closing bracket
	case string:
		node.Tag = "!!str"
		node.Value = token
		node.Style = yaml.DoubleQuotedStyle
	case json.Number:
		node.Tag = "!!int"
		node.Value = token.String()
		if strings.ContainsAny(node.Value, ".eE") {
			node.Tag = "!!float"
		}
	case bool:
		node.Tag, node.Value = "!!bool", strconv.FormatBool(token)
	case nil:
		node.Tag = "!!null"
	}
	return node
}

// looksLikeJSON reports whether text begins as a JSON object or array does.
func looksLikeJSON(text []byte) bool {
	trimmed := bytes.TrimSpace(text)
	return len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[')
}

// loneSurrogate returns the line of the first unpaired surrogate escape, such as \ud800, in valid JSON,
// or 0 if there is none. Package encoding/json would replace it silently.
func loneSurrogate(text []byte) int {
	err := jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true)).SkipValue()
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return lineAt(text, int(syntax.ByteOffset))
	}
	return 0
}
