package tree

import (
	"errors"
	"strings"
	"testing"
)

func TestProviderHas(t *testing.T) {
	p := ByName("p")
	s := mustApply(t, New().WithRules(RulesNewest), create(1, "p", ""),
		setInventories("p", inv("VCPU", 8), inv("DISK_GB", 100)),
		ChangeTraits{Mode: Add, Provider: p, Traits: []string{"COMPUTE_NODE", "HW_CPU_X86_AVX"}},
		ChangeAggregates{Mode: Add, Provider: p, Aggregates: []UUID{testUUID(7), testUUID(8)}},
		ChangeResources{Mode: Add, Provider: p, Devices: []Device{{"PCI_DEVICE", "a", "x"}}},
		claimOp(20, alloc("p", "VCPU", 3)))
	for _, c := range []struct {
		name string
		has  *Expectation
		want string // the difference; empty if the condition holds
	}{
		{"nothing", nil, ""},
		{"everything", &Expectation{
			Name: "p", Inventories: new(invs(inv("DISK_GB", 100), inv("VCPU", 8))), Traits: &[]string{"HW_CPU_X86_AVX", "COMPUTE_NODE"},
			Aggregates: &[]UUID{testUUID(8), testUUID(7)}, Resources: &[]Device{{"PCI_DEVICE", "a", "x"}},
			MaxUsed: []UsageBound{{"VCPU", 3}, {"PGPU", 0}, {"CUSTOM_UNKNOWN", 0}},
		}, ""},
		{"some classes", &Expectation{Inventories: new(invs(inv("VCPU", 8))), Classes: []string{"VCPU", "CUSTOM_UNKNOWN"}}, ""},
		{"name", &Expectation{Name: "q"}, "another name"},
		{"an additional class", &Expectation{Inventories: new(invs(inv("VCPU", 8)))}, "other inventories"},
		{"a class that should be absent", &Expectation{Inventories: new([]InventoryOf), Classes: []string{"VCPU"}}, "other inventories"},
		{"a field", &Expectation{Inventories: new(invs(inv("VCPU", 8, reserved(1)))), Classes: []string{"VCPU"}}, "other inventories"},
		{"an additional trait", &Expectation{Traits: &[]string{"COMPUTE_NODE"}}, "other traits"},
		{"an unknown trait", &Expectation{Traits: &[]string{"COMPUTE_NODE", "CUSTOM_UNKNOWN"}}, "other traits"},
		{"no aggregates", &Expectation{Aggregates: new([]UUID)}, "other aggregates"},
		{"metadata", &Expectation{Resources: &[]Device{{"PCI_DEVICE", "a", "y"}}}, "other devices"},
		{"other aggregates of the same number", &Expectation{Aggregates: &[]UUID{testUUID(7), testUUID(9)}}, "other aggregates"},
		{"other traits of the same number", &Expectation{Traits: &[]string{"COMPUTE_NODE", "HW_CPU_X86_AVX2"}}, "other traits"},
		{"all traits and an unknown one", &Expectation{Traits: &[]string{"COMPUTE_NODE", "HW_CPU_X86_AVX", "CUSTOM_UNKNOWN"}}, "other traits"},
		{"an unknown class", &Expectation{Inventories: new(invs(inv("CUSTOM_UNKNOWN", 1))), Classes: []string{"CUSTOM_UNKNOWN"}}, "other inventories"},
		{"usage in the last bound", &Expectation{MaxUsed: []UsageBound{{"CUSTOM_UNKNOWN", 0}, {"PGPU", 0}, {"DISK_GB", 0}, {"VCPU", 2}}}, "more VCPU claimed"},
		{"usage", &Expectation{MaxUsed: []UsageBound{{"VCPU", 2}}}, "more VCPU claimed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			txn := Txn{Preconditions: []Precondition{{Kind: ProviderHas, Provider: p, Has: c.has}}, Ops: []Op{CreateTrait{"CUSTOM_NEW"}}}
			_, _, err := s.Apply(0, txn, nil)
			e, _ := errors.AsType[*Error](err)
			switch {
			case c.want == "" && err != nil:
				t.Errorf("got %v, want no error", err)
			case c.want != "" && (e == nil || e.Code != CodeConflict):
				t.Errorf("got %v, want a conflict", err)
			case c.want != "" && !strings.Contains(e.Message, c.want):
				t.Errorf("got the message %q, want one about %s", e.Message, c.want)
			}
		})
	}
}
