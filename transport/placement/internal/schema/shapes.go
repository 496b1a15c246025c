package schema

import (
	"encoding/json"
	"maps"
)

// A shape is a schema under construction.
type shape = map[string]any

func num(text string) json.Number { return json.Number(text) }

func list(names ...string) []any {
	all := make([]any, len(names))
	for i, n := range names {
		all[i] = n
	}
	return all
}

// object returns the schema of an object that allows only the given members.
func object(properties shape, required ...string) shape {
	s := shape{"type": "object", "additionalProperties": false, "properties": properties}
	if len(required) > 0 {
		s["required"] = list(required...)
	}
	return s
}

// mapping returns the schema of an object whose member names match a pattern.
func mapping(pattern string, schema shape, minProperties string) shape {
	s := shape{"type": "object", "additionalProperties": false, "patternProperties": shape{pattern: schema}}
	if minProperties != "" {
		s["minProperties"] = num(minProperties)
	}
	return s
}

// with copies a shape and adds members.
func with(s, more shape) shape {
	all := shape{}
	maps.Copy(all, s)
	maps.Copy(all, more)
	return all
}

const (
	uuidKey  = "^[0-9a-fA-F-]{36}$"
	classKey = "^[A-Z0-9_]+$"
)

func anyUUID() shape { return shape{"type": "string", "format": "uuid"} }

func anyString() shape { return shape{"type": "string"} }

func integer() shape { return shape{"type": "integer"} }

func ownerID() shape {
	return shape{"type": "string", "minLength": num("1"), "maxLength": num("255")}
}

func amount(minimum string) shape {
	return shape{"type": "integer", "minimum": num(minimum), "maximum": num("2147483647")}
}
