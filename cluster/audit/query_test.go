package audit

import (
	"slices"
	"strings"
	"testing"
)

func TestQueryWantsChangedObjects(t *testing.T) {
	targets := strings.Fields("old new p1 c1 project:old project:new provider:old provider:new provider:p1 consumer:old consumer:new consumer:c1")
	for _, c := range []struct {
		change Value
		want   string
	}{
		{Value{Kind: "consumer", Consumer: "c1", Field: "project", After: "new"}, "new c1 project:new consumer:c1"},
		{Value{Kind: "consumer", Consumer: "c1", Field: "project", Before: "old"}, "old c1 project:old consumer:c1"},
		{Value{Kind: "consumer", Consumer: "c1", Field: "project", Before: "old", After: "new"}, "old new c1 project:old project:new consumer:c1"},
		{Value{Kind: "consumer", Consumer: "c1", Field: "name", Before: "old", After: "new"}, "old new c1 consumer:old consumer:new consumer:c1"},
		{Value{Kind: "consumer", Consumer: "c1", Field: "user", Before: "old", After: "new"}, "c1 consumer:c1"},
		{Value{Kind: "provider", Provider: "p1", Name: "new", Field: "name", Before: "old", After: "new"}, "old new p1 provider:old provider:new provider:p1"},
		{Value{Kind: "provider", Provider: "p1", Name: "new", Field: "parent", Before: "old"}, "new p1 provider:new provider:p1"},
	} {
		record := Record{Kind: Change, Changes: []Value{{Kind: "trait"}, c.change}}
		got := slices.DeleteFunc(slices.Clone(targets), func(target string) bool { return !(&Query{Target: target}).Wants(&record) })
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%+v: got the targets %v, want %s", c.change, got, c.want)
		}
	}
}
