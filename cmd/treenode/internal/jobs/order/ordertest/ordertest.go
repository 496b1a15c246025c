package ordertest

import (
	"cmp"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"
)

// Filled returns a value in which each field that JSON encodes is set. A string is the name of its field.
func Filled[T any]() (value T) {
	fill(reflect.ValueOf(&value).Elem(), "")
	return value
}

func fill(v reflect.Value, name string) {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0).UTC()))
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(name)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name)
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && field.Tag.Get("json") != "-" {
				fill(value, field.Name)
			}
		}
	}
}

// CheckGolden fails the test unless a T keeps every key and value of a file with JSON. It may have more keys, and
// may lack the retired ones, which no supported program reads.
func CheckGolden[T any](t *testing.T, path string, retired ...string) {
	t.Helper()
	var value T
	var got, want any
	golden, err := os.ReadFile(path)
	if err := cmp.Or(err, json.Unmarshal(golden, &value), json.Unmarshal(golden, &want)); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(value)
	if err := cmp.Or(err, json.Unmarshal(text, &got)); err != nil {
		t.Fatal(err)
	}
	compare(t, path, got, want, retired)
}

func compare(t *testing.T, path string, got, want any, retired []string) {
	t.Helper()
	gotObject, _ := got.(map[string]any)
	gotList, _ := got.([]any)
	if object, ok := want.(map[string]any); ok {
		for key, value := range object {
			if !slices.Contains(retired, key) {
				compare(t, path+" "+key, gotObject[key], value, retired)
			}
		}
	} else if list, ok := want.([]any); ok && len(list) == len(gotList) {
		for i, value := range list {
			compare(t, path, gotList[i], value, retired)
		}
	} else if isOmittedZero := got == nil && want == 0.0; !isOmittedZero && !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", path, got, want)
	}
}
