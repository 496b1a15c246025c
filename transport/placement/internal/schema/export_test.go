package schema

import "github.com/treenode/treenode/transport/placement/internal/jsontext"

// Accepts reports whether a value from package jsontext satisfies the schema.
func (s *Schema) Accepts(v any) bool { return s.Check(jsontext.Plain(v)) == "" }
