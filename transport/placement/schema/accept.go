package schema

import (
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/treenode/treenode/transport/placement/jsontext"
)

// uniqueMax is up to how many elements are compared with each other.
const uniqueMax = 64

// Accepts reports whether the value, as package jsontext gives it, certainly meets the schema. It
// is the fast path, which allocates nothing: a value that it does not accept may still be right,
// and Check decides.
func (s *Schema) Accepts(v any) bool { return s.root().accepts(v) }

func (n *node) accepts(v any) bool {
	if n.enum != nil {
		return false
	}
	if n.anyOf != nil && !slices.ContainsFunc(n.anyOf, func(of *node) bool { return of.accepts(v) }) {
		return false
	}
	switch v := v.(type) {
	case *jsontext.Object:
		return n.is("object") && n.object(v)
	case []any:
		return n.is("array") && n.array(v)
	case string:
		return n.is("string") && n.text(v)
	case json.Number:
		return n.number(v)
	case nil:
		return n.is("null")
	}
	return false // a boolean: nothing here takes one
}

func (n *node) object(o *jsontext.Object) bool {
	if o.Len() < n.minProperties {
		return false
	}
	for _, name := range n.required {
		if !o.Has(name) {
			return false
		}
	}
	for name, value := range o.All() {
		of, described := n.properties[name]
		if described && !of.accepts(value) {
			return false
		}
		for i := range n.patterns {
			if n.patterns[i].name.MatchString(name) {
				described = true
				if !n.patterns[i].of.accepts(value) {
					return false
				}
			}
		}
		if !described && (n.closed || n.others != nil && !n.others.accepts(value)) {
			return false
		}
	}
	return true
}

func (n *node) array(list []any) bool {
	if len(list) < n.minItems || n.unique && len(list) > uniqueMax {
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

func (n *node) text(s string) bool {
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

// number accepts an integer as long as it is written as one.
func (n *node) number(v json.Number) bool {
	_, err := strconv.ParseInt(v.String(), 10, 64)
	if !n.is("number") && (err != nil || !n.is("integer")) {
		return false
	}
	f, err := v.Float64()
	return err == nil && (n.minimum == nil || f >= n.minimum.approximate) && (n.maximum == nil || f <= n.maximum.approximate)
}
