package tree

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Searches omit twins. So if a search reads a new field, alike must compare it, or the
// requests that read it must omit nothing; see omissions in package candidates.
func TestTwinsDecideEveryField(t *testing.T) {
	decided := map[reflect.Type]struct{ compared, ignored string }{
		// Twins have one root, because they have one parent. Ties go to the lowest number. Only a request that
		// avoids providers reads the UUID of a twin. Inventories are compared whole.
		reflect.TypeFor[provider](): {"parent inventories features", "root number uuid name generation created updated numAllocations"},
		// Only requests for GPUs read devices and the reason of a cordon. No search reads ids, or what follows a use.
		reflect.TypeFor[features](): {"traits aggregates cordon", "devices numberings afterUses"},
	}
	for typ, fields := range decided {
		for field := range typ.Fields() {
			if !slices.Contains(strings.Fields(fields.compared+" "+fields.ignored), field.Name) {
				t.Errorf("%s.%s is new: decide whether it tells twins apart, and list it in this test", typ.Name(), field.Name)
			}
		}
	}
}

func TestTwinWalkerListsWhatDiffers(t *testing.T) {
	const size = 3000
	ops := []Op{CreateTrait{Trait: "CUSTOM_PUBLIC"}, create(1, "net", "")}
	for i := range size {
		name := fmt.Sprint("a", i)
		ops = append(ops, create(2+i, name, "net"), setInventories(name, inv("IPV4_ADDRESS", 1)))
	}
	pool := mustApply(t, New(), ops...)
	const odd = "a1500"
	for name, change := range map[string]Op{
		"nothing":      nil,
		"a claim":      claimOp(1, alloc(odd, "IPV4_ADDRESS", 1)),
		"an inventory": setInventories(odd, inv("IPV4_ADDRESS", 2)),
		"a trait":      ChangeTraits{Provider: ByName(odd), Traits: []string{"CUSTOM_PUBLIC"}},
		"an aggregate": ChangeAggregates{Provider: ByName(odd), Aggregates: []UUID{testUUID(1)}},
		"a cordon":     CordonProvider{Provider: ByName(odd), Reason: "reserved"},
		"silence":      SetHeartbeats{Heartbeats: []HeartbeatOf{{Provider: testUUID(1502), Every: 5, SilentSince: 1}}},
		"a child":      create(size+2, "child", odd),
	} {
		w := TwinWalker{Enough: func(Provider) int64 { return 2 }}
		w.AppendSubtree(mustFind(t, pool, "net"), nil) // caches the counts
		s, want := pool, []string{"a0", "a1"}
		if change != nil {
			s, want = mustApply(t, pool, change), append(want, odd)
		}
		w = TwinWalker{Enough: w.Enough}
		var got []string
		for _, p := range w.AppendChildren(mustFind(t, s, "net"), nil) {
			got = append(got, p.Name())
		}
		equal(t, name+": the listed children", got, want)
		equal(t, name+": the omitted children", w.Omitted, map[uint32]int64{mustFind(t, s, "a1").Number(): int64(size - len(want))})
	}
}
