package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/usertoken"
)

// applyOps applies each operation to a new state machine at the given level, and
// returns the records.
func applyOps(t testing.TB, level int, ops ...tree.Op) []Record {
	t.Helper()
	m := fsm.New(nil)
	if _, err := m.Apply(1, fsm.EncodeLevel(1e15, level, [16]byte{})); err != nil {
		t.Fatal(err)
	}
	var all []Record
	for i, op := range ops {
		id := tree.UUID{0, 0xe8, 0xd4, 0xa5, 0x10, 0, 0x70, byte(i)} // timestamp 1e15 µs
		command, err := fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{op}}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		e := Entry{Index: uint64(i + 2), Term: 1, Data: fsm.EncodeBatch(1e15, [][]byte{command})} //nolint:gosec // a few
		if e.Results, err = m.Apply(e.Index, e.Data); err != nil || e.Results[0].Refused != nil {
			t.Fatalf("Apply(%s) = %+v, %v; want it applied", op.Kind(), e.Results, err)
		}
		records, err := e.Records()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, records...)
	}
	return all
}

func hosts(n int, name string) tree.Populate {
	all := []tree.PopulateProvider{{NewUUID: tree.UUID{1}, Name: "region"}}
	for i := range n {
		all = append(all, tree.PopulateProvider{
			NewUUID: tree.UUID{2, byte(i >> 8), byte(i)}, Name: fmt.Sprintf("%s%03d", name, i), Parent: tree.ByName("region"),
			Inventories: &[]tree.InventoryOf{{Class: "VCPU", Total: 8, MinUnit: 1, MaxUnit: 8, StepSize: 1, Ratio: tree.One}},
		})
	}
	return tree.Populate{Providers: all}
}

func TestChangedValues(t *testing.T) {
	ops := []tree.Op{hosts(2, "host"), tree.RemoveProvider{Provider: tree.ByName("host001")}}
	records := applyOps(t, fsm.LevelRules, ops...)
	gone := tree.UUID{2, 0, 1}.String()
	want := []Value{
		{Kind: "provider", Provider: gone, Name: "host001", Field: "name", Before: "host001"},
		{Kind: "provider", Provider: gone, Name: "host001", Field: "parent", Before: "region"},
		{Kind: "inventory", Provider: gone, Name: "host001", Class: "VCPU", Field: "total", Before: "8"},
		{Kind: "inventory", Provider: gone, Name: "host001", Class: "VCPU", Field: "max_unit", Before: "8"},
	}
	if have := records[1]; !slices.Equal(have.Changes, want) || have.MoreChanges != 0 {
		t.Errorf("changes %+v\nwant %+v", have.Changes, want)
	}
	// At this level, some members may not support changed values.
	for _, r := range applyOps(t, fsm.LevelGenerations, ops...) {
		if r.Changes != nil {
			t.Errorf("by the first rules: %+v", r.Changes)
		}
	}
}

// If the changes do not fit in a line, the names of created and removed providers
// come first, and the rest is counted.
func TestChangesAreBounded(t *testing.T) {
	long := strings.Repeat("<", 190)
	for _, c := range []struct {
		hosts int
		name  string
		all   bool // all names fit
	}{{150, "host", true}, {900, "host", false}, {100, long, false}} {
		records := applyOps(t, fsm.LevelRules, hosts(c.hosts, c.name), tree.RemoveProvider{Provider: tree.ByName("region"), Subtree: true})
		for i, r := range records {
			names := 0
			for _, v := range r.Changes {
				if v.Field == "name" {
					names++
				}
			}
			if total := len(r.Changes) + r.MoreChanges; total != 1+4*c.hosts || r.MoreChanges == 0 || (names == c.hosts+1) != c.all {
				t.Errorf("%d hosts: %d changes in all, %d left out, %d names", c.hosts, total, r.MoreChanges, names)
			}
			// Set all other fields to their limits.
			for range maxTargets {
				r.Targets = append(r.Targets, strings.Repeat("<", maxTargetBytes))
			}
			r.Targets = r.Targets[len(r.Targets)-maxTargets:]
			r.User, r.Project = strings.Repeat("<", 255), strings.Repeat("<", 255)
			r.Action, r.APIRequest, r.GlobalRequest = strings.Repeat("<", 128), strings.Repeat("<", 128), strings.Repeat("<", 128)
			line, _, err := appendLine(nil, lineHash{}, &r)
			if err != nil || len(line) > maxLine {
				t.Errorf("%d hosts, record %d: a line of %d bytes, %v", c.hosts, i, len(line), err)
			}
		}
	}
}

func TestTokensAreHidden(t *testing.T) {
	const likeKey = "MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
	for text, want := range map[string]string{usertoken.New(): "[secret]", likeKey: likeKey} {
		records := applyOps(t, fsm.Level,
			tree.Populate{Providers: []tree.PopulateProvider{{NewUUID: tree.UUID{1}, Name: text}}},
			tree.CordonProvider{Provider: tree.ByName(text), Reason: "ask " + text},
			tree.RemoveProvider{Provider: tree.ByName(text)})
		got := fmt.Sprintf("%+v", records)
		if strings.Contains(got, text) != (text == want) {
			t.Errorf("got %s, want %s for each %s", got, want, text)
		}
		for _, part := range []string{"provider:" + want, "Name:" + want, "Before:" + want, "After:ask " + want} {
			if !strings.Contains(got, part) {
				t.Errorf("got %s, want %q in it", got, part)
			}
		}
	}
}
