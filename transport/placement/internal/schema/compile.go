package schema

import (
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
)

// node is a compiled JSON Schema, or a part of one. It has only the keywords of draft 7 that the
// Placement API uses. A general library would compile its meta-schemas at the start of every
// command; the tests compare this package with one.
type node struct {
	doc      shape
	location []string // of doc within the whole schema

	types []string
	enum  []string
	anyOf []*node

	properties    map[string]*node
	patterns      []patternNode
	additional    *node // for members that match neither properties nor patterns
	closed        bool  // no such members are allowed
	required      []string
	minProperties int

	items    *node
	minItems int
	unique   bool

	minimum, maximum *bound

	minLength int
	maxLength int // -1 for no limit
	pattern   *regexp.Regexp
	uuid      bool
}

type patternNode struct {
	name   *regexp.Regexp
	schema *node
}

type bound struct {
	exact       *big.Rat
	approximate float64
}

func (n *node) allowsType(name string) bool { return n.types == nil || slices.Contains(n.types, name) }

// mustCompile panics on a bad schema or an unknown keyword, like regexp.MustCompile: all schemas
// are variables of this package, and a test compiles each.
func mustCompile(doc shape, location []string) *node {
	n := &node{doc: doc, location: location, maxLength: -1}
	for keyword, value := range doc {
		if !n.compileSubschemas(keyword, value) {
			n.compileConstraint(keyword, value)
		}
	}
	return n
}

// compileSubschemas compiles a keyword that contains other schemas. It returns
// false for any other keyword.
func (n *node) compileSubschemas(keyword string, value any) bool {
	child := func(doc any, steps ...string) *node {
		return mustCompile(as[shape](doc), slices.Concat(n.location, []string{keyword}, steps))
	}
	switch keyword {
	case "properties":
		n.properties = map[string]*node{}
		for name, doc := range as[shape](value) {
			n.properties[name] = child(doc, name)
		}
	case "patternProperties":
		for pattern, doc := range as[shape](value) {
			n.patterns = append(n.patterns, patternNode{regexp.MustCompile(pattern), child(doc, pattern)})
		}
	case "additionalProperties":
		if allowed, ok := value.(bool); ok {
			n.closed = !allowed
		} else {
			n.additional = child(value)
		}
	case "items":
		n.items = child(value)
	case "anyOf":
		for i, doc := range as[[]any](value) {
			n.anyOf = append(n.anyOf, child(doc, strconv.Itoa(i)))
		}
	default:
		return false
	}
	return true
}

func (n *node) compileConstraint(keyword string, value any) {
	switch keyword {
	case "type":
		n.types = toStrings(value)
	case "enum":
		n.enum = toStrings(value)
	case "required":
		n.required = toStrings(value)
	case "minProperties":
		n.minProperties = toInt(value)
	case "minItems":
		n.minItems = toInt(value)
	case "uniqueItems":
		n.unique = as[bool](value)
	case "minimum":
		n.minimum = boundOf(value)
	case "maximum":
		n.maximum = boundOf(value)
	case "minLength":
		n.minLength = toInt(value)
	case "maxLength":
		n.maxLength = toInt(value)
	case "pattern":
		n.pattern = regexp.MustCompile(as[string](value))
	case "format":
		if value != "uuid" {
			panic(fmt.Sprintf("schema: unknown format %v", value))
		}
		n.uuid = true
	default:
		panic("schema: unknown keyword " + keyword)
	}
}

// toStrings converts a string or a list of strings.
func toStrings(v any) []string {
	if one, ok := v.(string); ok {
		return []string{one}
	}
	var all []string
	for _, e := range as[[]any](v) {
		all = append(all, as[string](e))
	}
	return all
}

func toInt(v any) int { return must(strconv.Atoi(as[json.Number](v).String())) }

func boundOf(v any) *bound {
	text := as[json.Number](v)
	exact, _ := new(big.Rat).SetString(text.String()) // fails only if Float64 does
	return &bound{exact, must(text.Float64())}
}

func as[T any](v any) T {
	t, ok := v.(T)
	if !ok {
		panic(fmt.Sprintf("schema: %v is no %T", v, t))
	}
	return t
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
