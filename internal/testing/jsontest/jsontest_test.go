package jsontest

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	type message struct {
		ID   int    `json:"id"`
		Name string `json:"name,omitempty"`
	}
	type untagged struct{ ID int }
	const full = `m {"id":1,"name":"a"}` + "\n"
	for _, c := range []struct {
		name, golden string
		value        any
		want         string
	}{
		{"unchanged", full + `m {"id":0}`, message{}, ""},
		{"key renamed", full + `m {"number":1}`, message{}, "unknown field"},
		{"case changed", full + `m {"ID":1}`, message{}, "encoding changed"},
		{"omitempty added", full + `m {"id":1,"name":""}`, message{}, "encoding changed"},
		{"field added", `m {"id":1}`, message{}, `no sample has key "name"`},
		{"type dropped", full + `other {}`, message{}, "no type for sample"},
		{"no tag", `m {"ID":1}`, untagged{}, "no explicit JSON key"},
	} {
		got := strings.Join(check(c.golden, map[string]any{"m": c.value}), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: problems %q, want %q", c.name, got, c.want)
		}
	}
}
