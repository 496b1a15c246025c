package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Schema is a schema that is built when it is first needed: most commands of the program need
// none. It is safe for concurrent use.
type Schema struct {
	root func() *node
	// strangersFirst: unknown members are reported before missing ones, below the
	// pointer within.
	strangersFirst bool
	within         string
}

func define(doc func() shape, strangersFirst bool) *Schema {
	return &Schema{root: sync.OnceValue(func() *node { return mustCompile(doc(), nil) }), strangersFirst: strangersFirst}
}

// below limits strangersFirst to a part of the schema.
func (s *Schema) below(pointer string) *Schema { s.within = pointer; return s }

// Check compares a value, as encoding/json gives it with UseNumber, with the
// schema. It returns what is wrong, or "".
func (s *Schema) Check(v any) string {
	problems := s.root().validate(v, nil, nil)
	if len(problems) == 0 {
		return ""
	}
	best := slices.MinFunc(problems, func(a, b problem) int {
		return cmp.Or(
			cmp.Compare(len(a.location), len(b.location)),
			cmp.Compare(precedence(a), precedence(b)),
			slices.CompareFunc(a.location, b.location, compareMembers),
			cmp.Compare(s.rank(a), s.rank(b)),
		)
	})
	// If just one alternative has the right type, its problem says more.
	inner := slices.DeleteFunc(best.alternatives, func(p problem) bool { return p.keyword == "type" })
	if len(inner) == 1 {
		return text(inner[0], "[0]", "")
	}
	return text(best, path(best.schema.location), path(best.location))
}

// precedence orders problems at the same depth: a wrong type comes first, and a value that fits
// none of several schemas last.
func precedence(p problem) int {
	switch p.keyword {
	case "type":
		return 0
	case "anyOf":
		return 2
	}
	return 1
}

// memberOrder is the order in which clients know members to be looked at.
var memberOrder = []string{
	"resource_provider_generation", "inventories", "allocations", "total", "reserved", "min_unit", "max_unit", "step_size", "allocation_ratio",
	"project_id", "user_id", "consumer_generation", "mappings", "consumer_type",
}

func compareMembers(a, b string) int {
	place := func(name string) int {
		if i := slices.Index(memberOrder, name); i >= 0 {
			return i
		}
		return len(memberOrder)
	}
	return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a, b))
}

// rank orders the problems of one value as clients know them.
func (s *Schema) rank(p problem) int {
	switch p.keyword {
	case "additionalProperties":
		// In what is asked of one provider, missing members always come first.
		_, ofProvider := p.schema.properties["resources"]
		if s.strangersFirst && !ofProvider && strings.HasPrefix("/"+strings.Join(p.schema.location, "/"), s.within) {
			return 1
		}
		return 3
	case "required":
		return 2
	case "minLength": // a pattern says more
		return 5
	}
	return 4
}

func path(steps []string) string {
	var b strings.Builder
	for _, step := range steps {
		if _, err := strconv.Atoi(step); err == nil {
			fmt.Fprintf(&b, "[%s]", step)
		} else {
			fmt.Fprintf(&b, "[%s]", Quoted(step))
		}
	}
	return b.String()
}

// text is the whole refusal.
func text(p problem, schemaPath, valuePath string) string {
	return fmt.Sprintf("%s\n\nFailed validating '%s' in schema%s:\n    %s\n\nOn instance%s:\n    %s",
		message(p), p.keyword, schemaPath, literal(p.schema.doc), valuePath, literal(p.value))
}
