package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// message describes a problem in one sentence.
func message(p problem) string {
	v, want := literal(p.value), literal(p.schema.doc[p.keyword])
	switch p.keyword {
	case "type":
		return v + " is not of type " + strings.Trim(want, "[]")
	case "required":
		return Quoted(p.members[0]) + " is a required property"
	case "additionalProperties":
		return unexpectedMembersMessage(p.members, p.schema.doc)
	case "format":
		return v + " is not a " + want
	case "minimum":
		return v + " is less than the minimum of " + want
	case "maximum":
		return v + " is greater than the maximum of " + want
	case "pattern":
		return v + " does not match " + want
	case "minLength", "minItems":
		return v + " is too short"
	case "maxLength":
		return v + " is too long"
	case "uniqueItems":
		return v + " has non-unique elements"
	case "minProperties":
		return v + " does not have enough properties"
	case "enum":
		return v + " is not one of " + want
	}
	return v + " is not valid under any of the given schemas"
}

func unexpectedMembersMessage(names []string, schema map[string]any) string {
	names = slices.Sorted(slices.Values(names))
	for i, name := range names {
		names[i] = Quoted(name)
	}
	list, verb, match := strings.Join(names, ", "), "was", "does"
	if len(names) > 1 {
		verb, match = "were", "do"
	}
	if patterns, ok := schema["patternProperties"].(map[string]any); ok {
		var regexes []string
		for _, p := range slices.Sorted(maps.Keys(patterns)) {
			regexes = append(regexes, Quoted(p))
		}
		return fmt.Sprintf("%s %s not match any of the regexes: %s", list, match, strings.Join(regexes, ", "))
	}
	return fmt.Sprintf("Additional properties are not allowed (%s %s unexpected)", list, verb)
}

// Literal formats strings as a Python list: ['a', 'b'].
func Literal(texts []string) string { return literal(list(texts...)) }

// literal formats a value as Python does: True, None, 'text'.
func literal(v any) string {
	switch v := v.(type) {
	case nil:
		return "None"
	case bool:
		if v {
			return "True"
		}
		return "False"
	case string:
		return Quoted(v)
	case json.Number:
		return formatNumber(v)
	case []any:
		parts := make([]string, len(v))
		for i := range v {
			parts[i] = literal(v[i])
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case map[string]any:
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, Quoted(name)+": "+literal(v[name]))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return fmt.Sprint(v)
}

// formatNumber formats a number as Python does. An integer is unchanged. A number
// with a point or exponent becomes the shortest form of its value that also has
// one.
func formatNumber(n json.Number) string {
	text := n.String()
	if !strings.ContainsAny(text, ".eE") {
		if strings.Trim(text, "-0") == "" {
			return "0"
		}
		return text
	}
	f, err := n.Float64()
	switch {
	case err != nil && f > 0:
		return "inf"
	case err != nil:
		return "-inf"
	case f != 0 && (math.Abs(f) < 1e-4 || math.Abs(f) >= 1e16):
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	text = strconv.FormatFloat(f, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// Number formats a number as Python does.
func Number(v any) string {
	n, ok := v.(json.Number)
	if !ok {
		return literal(v)
	}
	return formatNumber(n)
}

// Quoted quotes s as Python does: in single quotes, or in double quotes if s
// contains single quotes but no double ones.
func Quoted(s string) string {
	quote := "'"
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		quote = `"`
	}
	var b strings.Builder
	b.WriteString(quote)
	for _, r := range s {
		switch {
		case r == '\\' || string(r) == quote:
			b.WriteString(`\` + string(r))
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteString(quote)
	return b.String()
}
