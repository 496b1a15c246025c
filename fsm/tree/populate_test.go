package tree

import (
	"strings"
	"testing"
)

func populate(list ...PopulateProvider) Populate { return Populate{list} }

// nodeByName returns a Populate entry that is matched by name. A new provider gets UUID n.
func nodeByName(n int, name, parent string) PopulateProvider {
	return PopulateProvider{NewUUID: testUUID(n), Name: name, Parent: ByName(parent)}
}

// nodeByUUID returns a Populate entry that is matched by UUID.
func nodeByUUID(n int, name, parent string) PopulateProvider {
	return PopulateProvider{UUID: testUUID(n), Name: name, Parent: ByName(parent)}
}

// with returns a copy of the entry, modified by f.
func (p PopulateProvider) with(f func(*PopulateProvider)) PopulateProvider { f(&p); return p }

var populateRejections = []rejectionCase{
	{"nothing", []Op{populate()}, CodeInvalid, "providers", 0},
	{"without a name", []Op{populate(nodeByName(9, "x", ""), nodeByUUID(1, "", ""))}, CodeInvalid, "providers[1].name", 0},
	{"a name twice", []Op{populate(nodeByName(8, "x", ""), nodeByName(9, "x", ""))}, CodeDuplicateName, "providers[1].name", 0},
	{"a provider twice", []Op{populate(nodeByUUID(1, "x", ""), nodeByUUID(1, "y", ""))}, CodeProviderExists, "providers[1].uuid", 0},
	{"a provider by UUID and by name", []Op{populate(nodeByUUID(1, "x", ""), nodeByName(9, "host", ""))}, CodeProviderExists, "providers[1].uuid", 0},
	{"a new UUID twice", []Op{populate(nodeByName(9, "x", ""), nodeByName(9, "y", ""))}, CodeProviderExists, "providers[1].uuid", 0},
	{"a new UUID that is taken", []Op{populate(nodeByName(1, "x", ""))}, CodeProviderExists, "providers[0].uuid", 0},
	{"no new UUID", []Op{populate(nodeByName(0, "x", ""))}, CodeProviderExists, "providers[0].uuid", 0},
	{"a name of another provider", []Op{populate(nodeByUUID(3, "storage", "host"))}, CodeDuplicateName, "providers[0].name", 0},
	{"a new one with a name of another", []Op{populate(nodeByUUID(9, "storage", ""))}, CodeDuplicateName, "providers[0].name", 0},
	{"below nobody", []Op{populate(nodeByName(8, "x", ""), nodeByName(9, "y", "nobody"))}, CodeOrphan, "providers[1].parent", 0},
	{"below one that goes", []Op{populate(nodeByUUID(1, "host", ""), nodeByName(9, "x", "numa1"))}, CodeOrphan, "providers[1].parent", 0},
	{"below the old name of one renamed", []Op{populate(nodeByUUID(5, "disks", ""), nodeByName(9, "x", "storage"))}, CodeOrphan, "providers[1].parent", 0},
	{"below itself", []Op{populate(nodeByName(9, "x", "x"))}, CodeLoop, "providers[0].parent", 0},
	{"two below each other", []Op{populate(nodeByName(8, "x", "y"), nodeByName(9, "y", "x"))}, CodeLoop, "providers[0].parent", 0},
	{"a root below its child", []Op{populate(nodeByUUID(1, "host", "numa0"), nodeByUUID(2, "numa0", "host"), nodeByUUID(4, "nic", "numa0"))}, CodeLoop, "providers[0].parent", 0},
	{"three in a ring behind others", []Op{populate(nodeByName(6, "a", ""), nodeByName(7, "b", "a"), nodeByName(8, "c", "e"), nodeByName(9, "d", "c"), nodeByName(10, "e", "d"))}, CodeLoop, "providers[2].parent", 0},
	{"a descendant in use goes", []Op{populate(nodeByUUID(2, "numa0", "host"))}, CodeProviderInUse, "providers", 0},
	{"a bad inventory", []Op{populate(nodeByName(9, "x", "").with(func(p *PopulateProvider) { p.Inventories = new(invs(inv("VCPU", 0))) }))}, CodeInvalid, "providers[0].inventories.VCPU.total", 0},
	{"an inventory in use goes", []Op{populate(nodeByUUID(5, "storage", "").with(func(p *PopulateProvider) { p.Inventories = new(invs()) }))}, CodeInventoryInUse, "providers[0].inventories.DISK_GB", 0},
	{"an unknown trait", []Op{populate(nodeByUUID(5, "storage", "").with(func(p *PopulateProvider) { p.Traits = new([]string{"CUSTOM_X"}) }))}, CodeTraitNotFound, "providers[0].traits", 0},
	{"the zero aggregate", []Op{populate(nodeByUUID(5, "storage", "").with(func(p *PopulateProvider) { p.Aggregates = new([]UUID{{}}) }))}, CodeInvalid, "providers[0].aggregates", 0},
	{"a device of an unknown class", []Op{populate(nodeByUUID(5, "storage", "").with(func(p *PopulateProvider) { p.Resources = new([]Device{{"CUSTOM_X", "a", ""}}) }))}, CodeClassNotFound, "providers[0].resources.CUSTOM_X", 0},
}

// formatForest formats the provider names, with children in brackets after their parent.
func formatForest(s *State) string {
	var draw func(p Provider) string
	draw = func(p Provider) string {
		var below []string
		for c := range p.Children() {
			below = append(below, draw(c))
		}
		if below == nil {
			return p.Name()
		}
		return p.Name() + "(" + strings.Join(below, " ") + ")"
	}
	var all []string
	for p := range s.Roots(0) {
		all = append(all, draw(p))
	}
	return strings.Join(all, " ")
}

func TestPopulateHierarchy(t *testing.T) {
	s := mustApply(t, sample(t), Release{[]UUID{testUUID(guest), testUUID(tunnel)}})
	equal(t, "sample", formatForest(s), "host(numa0(nic) numa1) storage")
	for _, c := range []struct {
		name  string
		given []PopulateProvider
		want  string
	}{
		{"a new tree, in any order", []PopulateProvider{nodeByName(11, "c", "b"), nodeByName(12, "b", "a"), nodeByName(13, "a", "")}, "host(numa0(nic) numa1) storage a(b(c))"},
		{"below an existing one that is not given", []PopulateProvider{nodeByName(11, "x", "nic")}, "host(numa0(nic(x)) numa1) storage"},
		{"the same again", []PopulateProvider{nodeByUUID(4, "nic", "numa0"), nodeByUUID(1, "host", ""), nodeByUUID(3, "numa1", "host"), nodeByUUID(2, "numa0", "host")}, "host(numa0(nic) numa1) storage"},
		{"not given descendants go", []PopulateProvider{nodeByUUID(1, "host", "")}, "host storage"},
		{"a given one under one that goes", []PopulateProvider{nodeByUUID(1, "host", ""), nodeByUUID(4, "nic", "host")}, "host(nic) storage"},
		{"a given one becomes a root", []PopulateProvider{nodeByUUID(1, "host", ""), nodeByUUID(4, "nic", "")}, "host nic storage"},
		{"names swapped", []PopulateProvider{nodeByUUID(2, "numa1", "host"), nodeByUUID(3, "numa0", "host"), nodeByUUID(4, "nic", "numa1")}, "host(numa1(nic) numa0) storage"},
		{"names in a ring", []PopulateProvider{nodeByUUID(2, "numa1", "host"), nodeByUUID(3, "nic", "host"), nodeByUUID(4, "numa0", "numa1")}, "host(numa1(numa0) nic) storage"},
		{"one by its name", []PopulateProvider{nodeByUUID(2, "numa0", "host"), nodeByName(11, "nic", "storage")}, "host(numa0 numa1) storage(nic)"},
		{"the name of one that goes", []PopulateProvider{nodeByUUID(2, "numa0", "host"), nodeByUUID(11, "nic", "storage")}, "host(numa0 numa1) storage(nic)"},
		{"a new one takes the name of one renamed", []PopulateProvider{nodeByUUID(5, "disks", ""), nodeByUUID(11, "storage", "disks")}, "host(numa0(nic) numa1) disks(storage)"},
		{"parent and child change places", []PopulateProvider{nodeByUUID(1, "host", ""), nodeByUUID(4, "nic", "host"), nodeByUUID(2, "numa0", "nic")}, "host(nic(numa0)) storage"},
		{"root and child change places", []PopulateProvider{nodeByUUID(1, "host", "numa1"), nodeByUUID(3, "numa1", "")}, "numa1(host) storage"},
		{"a tree below another", []PopulateProvider{nodeByUUID(5, "storage", "host")}, "host(numa0(nic) numa1 storage)"},
		{"found by name", []PopulateProvider{nodeByName(77, "storage", "")}, "host(numa0(nic) numa1) storage"},
	} {
		t.Run(c.name, func(t *testing.T) {
			next, effect := apply(t, s, Populate{c.given})
			equal(t, "tree", formatForest(next), c.want)
			equal(t, "named in the effect", len(effect.Created), len(c.given))
			for i, g := range c.given {
				p := mustFind(t, next, g.Name)
				equal(t, "uuid in the effect", effect.Created[i], p.UUID())
			}
		})
	}
}

func TestPopulateContents(t *testing.T) {
	s := sample(t)
	storage := func(f func(*PopulateProvider)) Populate { return populate(nodeByUUID(5, "storage", "").with(f)) }
	disk := inv("DISK_GB", 1000, stepSize(10), units(10, 500))
	for _, c := range []struct {
		name string
		op   Populate
		gain uint64
	}{
		{"nothing given", storage(func(*PopulateProvider) {}), 0},
		{"the same inventories", storage(func(p *PopulateProvider) { p.Inventories = new(invs(disk)) }), 0},
		{"other inventories", storage(func(p *PopulateProvider) { p.Inventories = new(invs(disk, inv("VCPU", 1))) }), 1},
		{"the same traits", storage(func(p *PopulateProvider) { p.Traits = new([]string{sharingTrait}) }), 0},
		{"no traits", storage(func(p *PopulateProvider) { p.Traits = new([]string{}) }), 1},
		{"the same aggregates", storage(func(p *PopulateProvider) { p.Aggregates = new([]UUID{testUUID(201)}) }), 0},
		{"other aggregates", storage(func(p *PopulateProvider) { p.Aggregates = new([]UUID{testUUID(202), testUUID(201)}) }), 1},
		{"no devices, as before", storage(func(p *PopulateProvider) { p.Resources = new([]Device{}) }), 0},
		{"devices", storage(func(p *PopulateProvider) { p.Resources = new([]Device{{"CUSTOM_PORT", "a", ""}}) }), 1},
		{"all at once", storage(func(p *PopulateProvider) {
			p.Inventories, p.Traits = new(invs(disk, inv("VCPU", 1))), new([]string{"CUSTOM_RACK"})
			p.Aggregates, p.Resources = new([]UUID{}), new([]Device{{"CUSTOM_PORT", "a", ""}})
		}), 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			next := mustApply(t, s, c.op)
			checkGenerationDeltas(t, s, next, allProviders, 0, 0, 0, 0, c.gain)
			p, g := mustFind(t, next, "storage"), c.op.Providers[0]
			equal(t, "used", used(t, next, "storage", "DISK_GB"), 10)
			if g.Inventories != nil && p.InventoryChanged(*g.Inventories) {
				t.Errorf("got the inventories %+v, want %+v", p.r.inventories, *g.Inventories)
			}
			if g.Traits != nil && p.TraitsChanged(*g.Traits) {
				t.Errorf("got the traits %v, want %v", p.r.traits, *g.Traits)
			}
			if g.Aggregates != nil && p.AggregatesChanged(*g.Aggregates) {
				t.Errorf("got the aggregates %v, want %v", p.r.aggregates, *g.Aggregates)
			}
			if g.Resources != nil && p.DevicesChanged(*g.Resources) {
				t.Errorf("got the devices %+v, want %+v", p.r.devices, *g.Resources)
			}
		})
	}
}

func TestPopulateNamesEveryOrphan(t *testing.T) {
	e := mustReject(t, sample(t), populate(nodeByName(11, "a", "nobody"), nodeByName(12, "b", "a"), nodeByName(13, "c", "none")))
	if e.Code != CodeOrphan || !strings.Contains(e.Message, ": a, c") || e.Provider != "a" {
		t.Errorf("refused with %s", describe(e))
	}
}

// The error uses the provider's real name, not its temporary one.
func TestPopulateInUseErrorNamesProvider(t *testing.T) {
	e := mustReject(t, sample(t), populate(nodeByUUID(2, "numa0", "host")))
	if !strings.Contains(e.Message, "nic") || e.Provider != testUUID(4).String() {
		t.Errorf("refused with %s", describe(e))
	}
}

// Parents are resolved in the resulting tree. A provider that is being removed does not match, although
// its UUID is still indexed during the operation.
func TestPopulateParentIsBeingRemoved(t *testing.T) {
	numa1 := testUUID(3).String()
	s := mustApply(t, sample(t), populate(
		nodeByUUID(1, "host", ""), nodeByUUID(2, "numa0", "host"), nodeByUUID(4, "nic", "numa0"), // removes numa1
		nodeByName(11, numa1, "host"), // named like its UUID
		PopulateProvider{NewUUID: testUUID(12), Name: "x", Parent: ParseRef(numa1)},
	))
	equal(t, "tree", formatForest(s), "host(numa0(nic) "+numa1+"(x)) storage")
	e := mustReject(t, sample(t), populate(nodeByUUID(1, "host", ""), nodeByUUID(2, "numa0", "host"), nodeByUUID(4, "nic", "numa0"),
		PopulateProvider{NewUUID: testUUID(12), Name: "x", Parent: ByUUID(testUUID(3))}))
	equal(t, "code", e.Code, CodeOrphan)
}

// A reference's UUID takes precedence over its name, for both given and existing providers.
func TestPopulateParentByUUIDAndName(t *testing.T) {
	s := mustApply(t, sample(t), populate(
		nodeByName(11, "a", ""),
		PopulateProvider{NewUUID: testUUID(12), Name: "b", Parent: Ref{testUUID(5), "a"}},
		PopulateProvider{NewUUID: testUUID(13), Name: "c", Parent: Ref{testUUID(99), "a"}},
		PopulateProvider{NewUUID: testUUID(14), Name: "d", Parent: Ref{testUUID(11), "storage"}},
		PopulateProvider{NewUUID: testUUID(15), Name: "e", Parent: Ref{testUUID(5), "e"}}, // no loop
	))
	equal(t, "tree", formatForest(s), "host(numa0(nic) numa1) storage(b e) a(c d)")
}
