package jsontest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Golden checks struct types against the samples in the file at path. The map gives
// a value of each type under the name that the file uses. The test fails unless:
//
//   - every sample decodes without unknown keys and encodes to the same bytes;
//   - every exported field has an explicit key, so renaming the field is safe;
//   - every key occurs in at least one sample.
func Golden(t *testing.T, path string, values map[string]any) {
	t.Helper()
	golden, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range check(string(golden), values) {
		t.Errorf("%s: %s", path, problem)
	}
}

func check(golden string, values map[string]any) (problems []string) {
	seen := map[string]map[string]json.RawMessage{}
	for line := range strings.Lines(golden) {
		name, sample, _ := strings.Cut(strings.TrimSpace(line), " ")
		value, ok := values[name]
		if !ok {
			problems = append(problems, fmt.Sprintf("no type for sample %q", name))
			continue
		}
		if err := roundTrip(reflect.TypeOf(value), sample); err != nil {
			problems = append(problems, fmt.Sprintf("%s: %v", name, err))
		}
		keys := seen[name]
		if json.Unmarshal([]byte(sample), &keys) == nil { // roundTrip reports invalid JSON
			seen[name] = keys
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		for _, field := range reflect.VisibleFields(reflect.TypeOf(values[name])) {
			key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			switch {
			case !field.IsExported(), key == "-", field.Anonymous && key == "":
			case key == "":
				problems = append(problems, fmt.Sprintf("%s: field %s has no explicit JSON key", name, field.Name))
			case seen[name][key] == nil:
				problems = append(problems, fmt.Sprintf("%s: no sample has key %q: add a line", name, key))
			}
		}
	}
	return problems
}

func roundTrip(typ reflect.Type, sample string) error {
	value := reflect.New(typ).Interface()
	decoder := json.NewDecoder(strings.NewReader(sample))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(value); err != nil {
		return err
	}
	got, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if string(got) != sample {
		return fmt.Errorf("encoding changed:\n got %s\nwant %s", got, sample)
	}
	return nil
}
