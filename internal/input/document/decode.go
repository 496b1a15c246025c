package document

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/treenode/treenode/internal/input"
)

// Into decodes v into the value that dst points to. It supports structs (by their
// yaml or json tags), maps with string keys, slices, strings, numbers, booleans,
// times and Values.
//
// A field whose json tag has neither omitempty nor omitzero is required, as in the
// HTTP API. So a list whose items are all commented out is never mistaken for an
// empty list. Other empty or missing fields are left unchanged.
func (v Value) Into(dst any) error {
	if v.Empty() {
		return nil
	}
	return v.decode(reflect.ValueOf(dst).Elem())
}

// IntoIgnoring is like Into for a pointer to a struct, but skips the unknown keys of v
// for which ignore returns true. Use it for the output of other tools.
func (v Value) IntoIgnoring(dst any, ignore func(key string) bool) error {
	if v.Empty() {
		return nil
	}
	return v.decodeStruct(reflect.ValueOf(dst).Elem(), ignore)
}

var (
	valueType = reflect.TypeFor[Value]()
	timeType  = reflect.TypeFor[time.Time]()
)

func (v Value) decode(dst reflect.Value) error {
	v.doc.numValues++
	if limit := max(maxValues, v.doc.numBytes); v.doc.numValues > limit {
		return v.Refuse("the file has more than %d values", limit)
	}
	if dst.Type() == valueType {
		dst.Set(reflect.ValueOf(v))
		return nil
	}
	if v.Empty() {
		return v.Refuse("the value is missing; %s is needed%s", describeType(dst.Type()), emptyHint(dst.Type()))
	}
	if dst.Type() == timeType {
		return v.decodeTime(dst)
	}
	if read := v.doc.readers[dst.Type()]; read != nil {
		return read(v, dst)
	}
	switch dst.Kind() {
	case reflect.Pointer:
		dst.Set(reflect.New(dst.Type().Elem()))
		return v.decode(dst.Elem())
	case reflect.Struct:
		return v.decodeStruct(dst, nil)
	case reflect.Map:
		return v.decodeMap(dst)
	case reflect.Slice:
		list, ok := v.List()
		if !ok {
			return v.Refuse("a list is needed: begin each entry with \"- \", or put all entries within [ ]")
		}
		dst.Set(reflect.MakeSlice(dst.Type(), len(list), len(list)))
		for i, elem := range list {
			if err := elem.decode(dst.Index(i)); err != nil {
				return err
			}
		}
		return nil
	default:
		return v.decodeScalar(dst)
	}
}

func (v Value) decodeMap(dst reflect.Value) error {
	keys, err := v.Keys()
	if err != nil {
		return err
	}
	dst.Set(reflect.MakeMap(dst.Type()))
	for key, value := range keys {
		elem := reflect.New(dst.Type().Elem()).Elem()
		if err := value.decode(elem); err != nil {
			return err
		}
		dst.SetMapIndex(reflect.ValueOf(key).Convert(dst.Type().Key()), elem)
	}
	return nil
}

func (v Value) decodeStruct(dst reflect.Value, ignore func(key string) bool) error {
	fields := fieldsOf(dst.Type())
	if _, isList := v.List(); isList {
		return v.Refuse("expected \"key: value\" pairs, not a list; valid keys are %s", namesOf(fields))
	}
	keys, err := v.Keys()
	if err != nil {
		return err
	}
	choiceName, numSet := v.doc.oneOfNames[dst.Type()], 0
	seen := make([]bool, len(fields))
	for key, value := range keys {
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == key })
		if i < 0 && ignore != nil && ignore(key) {
			continue
		}
		if i < 0 {
			return Value{doc: v.doc, node: value.node, entry: v.entry, line: value.line}.unknownKeyError(key, fields)
		}
		numSet++
		if value.Empty() && choiceName == "" && !fields[i].required && dst.Field(fields[i].index).Type() != valueType {
			continue // keep the default
		}
		seen[i] = true
		if err := value.decode(dst.Field(fields[i].index)); err != nil {
			return err
		}
	}
	if choiceName != "" && numSet != 1 {
		return v.Refuse("exactly one %s is needed, not %d", choiceName, numSet)
	}
	for i, f := range fields {
		if t := dst.Type().Field(f.index).Type; f.required && !seen[i] {
			return Value{doc: v.doc, node: v.node, entry: keyPath(v.entry, f.name), line: v.line}.Refuse("the key is missing; %s is needed%s", describeType(t), emptyHint(t))
		}
	}
	return nil
}

func (v Value) unknownKeyError(key string, fields []field) error {
	if strings.ContainsFunc(key, func(r rune) bool { return r != ' ' && unicode.IsSpace(r) }) {
		return v.Refuse("unknown key %s: it contains a non-breaking or other special space (such as U+00A0); use an ordinary space", v.quoteKey(key))
	}
	return v.Refuse("unknown key %s; valid keys are %s", v.quoteKey(key), namesOf(fields))
}

// quoteKey quotes a key for an error. In a private document, it omits a key that is long enough to be a token.
func (v Value) quoteKey(key string) string {
	const minTokenLen = 25
	if v.doc.private && len(key) >= minTokenLen {
		return "with a long name"
	}
	return fmt.Sprintf("%q", key)
}

// field describes a struct field that a file can set.
type field struct {
	name     string
	index    int
	required bool
}

func namesOf(fields []field) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func fieldsOf(t reflect.Type) []field {
	var fields []field
	for i := range t.NumField() {
		tag, isYAML := t.Field(i).Tag.Lookup("yaml")
		if !isYAML {
			tag = t.Field(i).Tag.Get("json")
		}
		name, options, _ := strings.Cut(tag, ",")
		if name != "" && name != "-" {
			fields = append(fields, field{name, i, !isYAML && !strings.Contains(options, "omit")})
		}
	}
	return fields
}

func (v Value) decodeTime(dst reflect.Value) error {
	var t time.Time
	if v.node.Kind != yaml.ScalarNode || (&yaml.Node{Kind: yaml.ScalarNode, Value: v.node.Value}).Decode(&t) != nil {
		return v.typeError("a date with a time to the second, such as 2030-12-31T12:00:00Z,")
	}
	dst.Set(reflect.ValueOf(t))
	return nil
}

func (v Value) decodeScalar(dst reflect.Value) error {
	text, ok := v.Text()
	if !ok {
		return v.Refuse("a single value is needed")
	}
	switch dst.Kind() {
	case reflect.String:
		dst.SetString(text)
		return nil
	case reflect.Bool:
		return parseAndSet(v, dst, input.Bool, text, dst.SetBool)
	case reflect.Int, reflect.Int64:
		return parseAndSet(v, dst, input.Integer, text, dst.SetInt)
	case reflect.Uint64:
		return parseAndSet(v, dst, input.Natural, text, dst.SetUint)
	case reflect.Float64:
		return parseAndSet(v, dst, input.Ratio, text, dst.SetFloat)
	default:
		return fmt.Errorf("cannot decode a value of Go type %s", dst.Type()) // a programming error: add a case for the type
	}
}

// parseAndSet parses text with read and passes the result to set. For a private
// document, the error does not quote the value.
func parseAndSet[T any](v Value, dst reflect.Value, read func(string) (T, error), text string, set func(T)) error {
	value, err := read(text)
	switch {
	case err == nil:
		set(value)
		return nil
	case v.doc.private:
		return v.typeError(describeType(dst.Type()))
	}
	return v.Refuse("%w", err)
}

// typeError returns the error for a value that is not of the expected kind.
func (v Value) typeError(expected string) error {
	if text, ok := v.Text(); ok && !v.doc.private {
		return v.Refuse("%s is needed, not %q", expected, text)
	}
	return v.Refuse("%s is needed", expected)
}

// describeType describes, for error messages, the input that t is decoded from.
func describeType(t reflect.Type) string {
	switch t.Kind() { //nolint:exhaustive // the rest are numbers
	case reflect.Pointer:
		return describeType(t.Elem())
	case reflect.Struct, reflect.Map:
		if t == timeType {
			return "a time"
		}
		return "a map of keys and values"
	case reflect.Slice:
		return "a list"
	case reflect.String:
		return "a text"
	case reflect.Bool:
		return "true or false"
	case reflect.Float64:
		return "a number"
	case reflect.Uint64:
		return "a whole number that is not negative"
	}
	return "a whole number"
}

// emptyHint returns a hint on how to write an empty value of type t.
func emptyHint(t reflect.Type) string {
	switch t.Kind() { //nolint:exhaustive // only these can be empty
	case reflect.Slice:
		return "; write [] for an empty list"
	case reflect.Map:
		return "; write {} for an empty map"
	}
	return ""
}
