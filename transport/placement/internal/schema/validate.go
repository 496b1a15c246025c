package schema

import (
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// problem is one keyword that one value violates.
type problem struct {
	keyword  string
	schema   *node
	value    any
	location []string // path of the invalid value
	// members are the missing or unexpected members.
	members []string
	// alternatives are the problems that the schemas of anyOf found.
	alternatives []problem
}

// validate appends the problems of the value at a location to found.
func (n *node) validate(v any, location []string, found []problem) []problem {
	c := checker{n, v, location, found}
	text, isString := v.(string)
	// If one of these three fails, the other keywords add nothing useful.
	switch {
	case !n.hasType(v):
		c.failIf(true, "type")
	case n.enum != nil && (!isString || !slices.Contains(n.enum, text)):
		c.failIf(true, "enum")
	case n.uuid && isString && !isUUID(text):
		c.failIf(true, "format")
	default:
		c.constraints()
		c.anyOf()
	}
	return c.found
}

func (n *node) hasType(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		return n.allowsType("object")
	case []any:
		return n.allowsType("array")
	case string:
		return n.allowsType("string")
	case bool:
		return n.allowsType("boolean")
	case json.Number:
		if n.allowsType("number") {
			return true
		}
		exact, ok := new(big.Rat).SetString(v.String())
		return n.allowsType("integer") && ok && exact.IsInt()
	}
	return v == nil && n.allowsType("null")
}

func isUUID(text string) bool {
	_, ok := UUID(text)
	return ok
}

// maxProblems ends the check of further elements and members. Only one problem is reported.
const maxProblems = 1000

// checker collects the problems of one value.
type checker struct {
	schema   *node
	value    any
	location []string
	found    []problem
}

func (c *checker) failIf(violated bool, keyword string, members ...string) {
	if violated {
		c.found = append(c.found, problem{keyword: keyword, schema: c.schema, value: c.value, location: slices.Clone(c.location), members: members})
	}
}

func (c *checker) descend(schema *node, step string, v any) {
	if len(c.found) < maxProblems {
		c.found = schema.validate(v, append(c.location, step), c.found)
	}
}

func (c *checker) constraints() {
	n := c.schema
	switch v := c.value.(type) {
	case map[string]any:
		c.object(v)
	case []any:
		c.failIf(len(v) < n.minItems, "minItems")
		c.failIf(n.unique && hasDuplicates(v), "uniqueItems")
		for i := 0; n.items != nil && i < len(v); i++ {
			c.descend(n.items, strconv.Itoa(i), v[i])
		}
	case string:
		length := utf8.RuneCountInString(v)
		c.failIf(length < n.minLength, "minLength")
		c.failIf(n.maxLength >= 0 && length > n.maxLength, "maxLength")
		c.failIf(n.pattern != nil && !n.pattern.MatchString(v), "pattern")
	case json.Number:
		c.failIf(n.minimum != nil && n.minimum.compare(v) > 0, "minimum")
		c.failIf(n.maximum != nil && n.maximum.compare(v) < 0, "maximum")
	}
}

func (c *checker) object(members map[string]any) {
	n := c.schema
	c.failIf(len(members) < n.minProperties, "minProperties")
	var missing, unexpected []string
	for _, name := range n.required {
		if _, ok := members[name]; !ok {
			missing = append(missing, name)
		}
	}
	c.failIf(missing != nil, "required", missing...)
	for _, name := range slices.Sorted(maps.Keys(members)) { // so that maxProblems always keeps the same ones
		v := members[name]
		schema, described := n.properties[name]
		if described {
			c.descend(schema, name, v)
		}
		for _, p := range n.patterns {
			if p.name.MatchString(name) {
				described = true
				c.descend(p.schema, name, v)
			}
		}
		if !described && n.closed {
			unexpected = append(unexpected, name)
		} else if !described && n.additional != nil {
			c.descend(n.additional, name, v)
		}
	}
	c.failIf(unexpected != nil, "additionalProperties", unexpected...)
}

func (c *checker) anyOf() {
	var all []problem
	for _, alternative := range c.schema.anyOf {
		before := len(all)
		if all = alternative.validate(c.value, c.location, all); len(all) == before {
			return
		}
	}
	if c.failIf(all != nil, "anyOf"); all != nil {
		c.found[len(c.found)-1].alternatives = all
	}
}

// compare returns -1, 0 or 1 if the bound is below, at or above the number.
func (b *bound) compare(v json.Number) int {
	if exact, ok := new(big.Rat).SetString(v.String()); ok {
		return b.exact.Cmp(exact)
	}
	f, _ := v.Float64() // an exponent too large for big.Rat gives an infinity or 0
	return big.NewFloat(b.approximate).Cmp(big.NewFloat(f))
}

func hasDuplicates(list []any) bool {
	seen := make(map[string]bool, len(list))
	for _, v := range list {
		var key strings.Builder
		writeKey(&key, v)
		if seen[key.String()] {
			return true
		}
		seen[key.String()] = true
	}
	return false
}

// writeKey writes a key that two values share only if they are equal, as 1 and 1.0
// are.
func writeKey(key *strings.Builder, v any) {
	switch v := v.(type) {
	case map[string]any:
		key.WriteByte('{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			writeKey(key, name)
			writeKey(key, v[name])
		}
		key.WriteByte('}')
	case []any:
		key.WriteByte('[')
		for _, e := range v {
			writeKey(key, e)
		}
		key.WriteByte(']')
	case string:
		key.WriteString(strconv.Quote(v))
	case json.Number:
		// Numbers count as equal at the precision of a float64: the exact value of "1e999999" is
		// long, and no schema allows numbers in such a list anyway.
		f, _ := v.Float64()
		key.WriteString(strconv.FormatFloat(f+0, 'g', -1, 64)) // adding 0 turns -0 into 0
	default:
		key.WriteString(literal(v))
	}
	key.WriteByte(',')
}
