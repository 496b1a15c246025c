package machinemark

import (
	"slices"
	"testing"
)

type testProvider struct {
	name         string
	parent       *testProvider
	facts        []string // traits and classes
	containsMark bool
}

func (p *testProvider) Parent() (*testProvider, bool) { return p.parent, p.parent != nil }
func (p *testProvider) HasTrait(name string) bool     { return slices.Contains(p.facts, name) }
func (p *testProvider) HasClass(name string) bool     { return slices.Contains(p.facts, name) }

func TestOf(t *testing.T) {
	all := map[string]*testProvider{}
	add := func(name, parent string, facts ...string) {
		all[name] = &testProvider{name: name, parent: all[parent], facts: facts}
		for p := all[name]; p != nil && IsMarked(all[name].HasTrait); p = p.parent {
			p.containsMark = true
		}
	}
	add("site", "")
	add("rack", "site")
	add("host", "rack", CustomHost)
	add("guest", "host", ComputeNode)
	add("old-host", "rack", "VCPU")
	add("old-gpu", "old-host", "PGPU")
	add("lab", "")
	add("uplink", "lab", "NET_BW_EGR_KILOBIT_PER_SEC")
	for name, want := range map[string]Machine[*testProvider]{
		"guest":   {Top: all["host"], Marked: true, IsComputer: true},
		"rack":    {Top: all["rack"]},
		"old-gpu": {Top: all["old-host"], IsComputer: true},
		"uplink":  {Top: all["lab"]},
	} {
		if got := Of(all[name], func(p *testProvider) bool { return p.containsMark }); got != want {
			t.Errorf("%s: got %+v with the top %s, want %+v with %s", name, got, got.Top.name, want, want.Top.name)
		}
	}
}
