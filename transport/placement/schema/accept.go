package schema

import (
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/treenode/treenode/transport/placement/jsontext"
)

// maxUniqueCheckItems limits the quadratic uniqueness check of the fast path.
const maxUniqueCheckItems = 64

// Accepts reports whether a value from package jsontext certainly satisfies the
// schema. It is the fast path, and allocates nothing. A value that it does not
// accept may still be valid; Check decides.
func (s *Schema) Accepts(v any) bool { return s.root().accepts(v) }

func (n *node) accepts(v any) bool {
	if n.enum != nil {
		return false
	}
	if n.anyOf != nil && !slices.ContainsFunc(n.anyOf, func(schema *node) bool { return schema.accepts(v) }) {
		return false
	}
	switch v := v.(type) {
	case *jsontext.Object:
		return n.allowsType("object") && n.acceptsObject(v)
	case []any:
		return n.allowsType("array") && n.acceptsArray(v)
	case string:
		return n.allowsType("string") && n.acceptsString(v)
	case json.Number:
		return n.acceptsNumber(v)
	case nil:
		return n.allowsType("null")
	}
	return false // a boolean, which no schema allows
}

func (n *node) acceptsObject(o *jsontext.Object) bool {
	if o.Len() < n.minProperties {
		return false
	}
	for _, name := range n.required {
		if !o.Has(name) {
			return false
		}
	}
	for name, value := range o.All() {
		schema, described := n.properties[name]
		if described && !schema.accepts(value) {
			return false
		}
		for i := range n.patterns {
			if n.patterns[i].name.MatchString(name) {
				described = true
				if !n.patterns[i].schema.accepts(value) {
					return false
				}
			}
		}
		if !described && (n.closed || n.additional != nil && !n.additional.accepts(value)) {
			return false
		}
	}
	return true
}

func (n *node) acceptsArray(list []any) bool {
	if len(list) < n.minItems || n.unique && len(list) > maxUniqueCheckItems {
		return false
	}
	for i, v := range list {
		if n.items != nil && !n.items.accepts(v) {
			return false
		}
		if !n.unique {
			continue
		}
		if _, ok := v.(string); !ok || slices.Contains(list[:i], v) {
			return false
		}
	}
	return true
}

func (n *node) acceptsString(s string) bool {
	length := len(s)
	if n.maxLength >= 0 || n.minLength > 0 {
		length = utf8.RuneCountInString(s)
	}
	if length < n.minLength || n.maxLength >= 0 && length > n.maxLength || n.pattern != nil && !n.pattern.MatchString(s) {
		return false
	}
	if n.uuid {
		_, ok := UUID(s)
		return ok
	}
	return true
}

// acceptsNumber accepts an integer only if it is written without a fraction or
// exponent.
func (n *node) acceptsNumber(v json.Number) bool {
	_, err := strconv.ParseInt(v.String(), 10, 64)
	if !n.allowsType("number") && (err != nil || !n.allowsType("integer")) {
		return false
	}
	f, err := v.Float64()
	return err == nil && (n.minimum == nil || f >= n.minimum.approximate) && (n.maximum == nil || f <= n.maximum.approximate)
}
