package client

import (
	"reflect"
	"sync"
)

// The decoder gives each map from strings to strings, or to lists of strings, room for 64 keys. That is several
// kilobytes for the ids of one claim or the aggregate names of one provider, which a mirror would keep. This file
// replaces such maps with copies of the right size.

// A shrinker shrinks the maps in a value. It is nil for a type that has none.
type shrinker func(reflect.Value)

var shrinkers sync.Map // of reflect.Type to shrinker

// shrinkMaps shrinks the maps in what a pointer refers to.
func shrinkMaps(pointer any) {
	v := reflect.ValueOf(pointer)
	known, ok := shrinkers.Load(v.Type())
	if !ok {
		known, _ = shrinkers.LoadOrStore(v.Type(), newShrinker(v.Type(), map[reflect.Type]bool{}))
	}
	if shrink, _ := known.(shrinker); shrink != nil {
		shrink(v)
	}
}

// newShrinker returns the shrinker for a type that is nested in outer. It does not follow recursive types.
func newShrinker(t reflect.Type, outer map[reflect.Type]bool) shrinker {
	if outer[t] {
		return nil
	}
	outer[t] = true
	defer delete(outer, t)
	switch t.Kind() {
	case reflect.Map:
		if t.Elem() == reflect.TypeFor[string]() || t.Elem() == reflect.TypeFor[[]string]() {
			return shrinkMap
		}
	case reflect.Pointer:
		if shrink := newShrinker(t.Elem(), outer); shrink != nil {
			return func(v reflect.Value) {
				if !v.IsNil() {
					shrink(v.Elem())
				}
			}
		}
	case reflect.Slice:
		if shrink := newShrinker(t.Elem(), outer); shrink != nil {
			return func(v reflect.Value) {
				for i := range v.Len() {
					shrink(v.Index(i))
				}
			}
		}
	case reflect.Struct:
		return newStructShrinker(t, outer)
	default:
	}
	return nil
}

func newStructShrinker(t reflect.Type, outer map[reflect.Type]bool) shrinker {
	type field struct {
		index  int
		shrink shrinker
	}
	var fields []field
	for i := range t.NumField() {
		if shrink := newShrinker(t.Field(i).Type, outer); shrink != nil && t.Field(i).IsExported() {
			fields = append(fields, field{i, shrink})
		}
	}
	if fields == nil {
		return nil
	}
	return func(v reflect.Value) {
		for _, f := range fields {
			f.shrink(v.Field(f.index))
		}
	}
}

func shrinkMap(v reflect.Value) {
	if v.IsNil() {
		return
	}
	small := reflect.MakeMapWithSize(v.Type(), v.Len())
	for key, value := range v.Seq2() {
		small.SetMapIndex(key, value)
	}
	v.Set(small)
}
