package convert

import (
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func claimUUID(n int) tree.UUID {
	id, _ := tree.ParseUUID(claimID(n))
	return id
}

// A value outside its range would wrap around, or mean something else, in the state's types.
func TestNumbersAreAcceptedExactlyWithinTheirRanges(t *testing.T) {
	end := func(e wire.EndJob) wire.Op {
		e.Job.ID, e.State = "c0000000", wire.JobDone
		return wire.Op{EndJob: &e}
	}
	const maxMillis = wire.ForSecondsMax * 1000
	for name, c := range map[string]struct {
		low, high int64
		op        func(n int64) wire.Op
	}{
		"duration":   {0, wire.ForSecondsMax, func(n int64) wire.Op { return wire.Op{Hold: &wire.HoldConsumer{ForSeconds: n}} }},
		"lease":      {wire.LeaseSecondsMin, wire.LeaseSecondsMax, func(n int64) wire.Op { return wire.Op{Hold: &wire.HoldConsumer{LeaseSeconds: n}} }},
		"limit":      {0, math.MaxInt64, func(n int64) wire.Op { return wire.Op{SetLimit: &wire.SetLimit{Limit: &n}} }},
		"user limit": {0, math.MaxInt64, func(n int64) wire.Op { return wire.Op{SetUserLimit: &wire.SetUserLimit{Limit: &n}} }},
		"PID": {0, math.MaxUint32, func(n int64) wire.Op {
			return wire.Op{SetDetails: &wire.SetDetails{Details: wire.ConsumerDetails{PID: n}}}
		}},
		"max running": {0, math.MaxInt32, func(n int64) wire.Op { return end(wire.EndJob{Job: wire.JobSpec{MaxRunning: n}}) }},
		"exit code":   {0, 255, func(n int64) wire.Op { return end(wire.EndJob{ExitCode: n}) }},
		"waited":      {0, maxMillis, func(n int64) wire.Op { return end(wire.EndJob{WaitedMillis: n}) }},
		"ran":         {0, maxMillis, func(n int64) wire.Op { return end(wire.EndJob{RanMillis: n}) }},
		"ago":         {0, maxMillis, func(n int64) wire.Op { return end(wire.EndJob{AgoMillis: n}) }},
		"utilization": {0, 100, func(n int64) wire.Op { return end(wire.EndJob{GPUUse: &wire.JobGPUUse{MeanUtilization: n}}) }},
		"GPU memory":  {0, wire.MaxSampleMiB, func(n int64) wire.Op { return end(wire.EndJob{GPUUse: &wire.JobGPUUse{PeakMemoryMiB: n}}) }},
	} {
		for _, n := range []int64{-1, c.low - 1, c.low, c.high, c.high + 1} {
			_, rejected := Txn(requestID(1), wire.Txn{Ops: []wire.Op{c.op(n)}})
			if want := n == 0 || n >= c.low && n <= c.high; (rejected == nil) != want {
				t.Errorf("%s %d: got the error %v, want it accepted: %t", name, n, rejected, want)
			}
		}
	}
}

func TestEveryPreconditionOfATransactionIsKept(t *testing.T) {
	given := wire.Txn{
		Ops: []wire.Op{{Release: &wire.Release{Consumers: []string{claimID(1), claimID(2)}}}},
		Preconditions: []wire.Precondition{{ProviderAbsent: new("a")}, {ProviderHas: &wire.ProviderHas{
			Provider: "b", Name: "c", Classes: []string{"A"}, Inventories: map[string]wire.Inventory{}, Aggregates: []string{},
			Resources: map[string][]wire.Device{}, MaxUsed: map[string]int64{"B": 0, "A": 1},
		}}},
	}
	txn, rejected := Txn(requestID(1), given)
	if rejected != nil || len(txn.Preconditions) != 2 {
		t.Fatalf("got %+v, %v, want two preconditions", txn.Preconditions, rejected)
	}
	has := txn.Preconditions[1].Has
	if has.Inventories == nil || has.Aggregates == nil || has.Resources == nil {
		t.Errorf("got %+v, want the empty lists to be compared", has)
	}
	if want := []tree.UsageBound{{Class: "A", Amount: 1}, {Class: "B"}}; !slices.Equal(has.MaxUsed, want) {
		t.Errorf("got the bounds %v, want %v", has.MaxUsed, want)
	}
	if has.Name != "c" || !slices.Equal(has.Classes, []string{"A"}) {
		t.Errorf("got the name %q and the classes %q, want c and A", has.Name, has.Classes)
	}
	if want := (tree.Release{Consumers: []tree.UUID{claimUUID(1), claimUUID(2)}}); !reflect.DeepEqual(txn.Ops[0], want) {
		t.Errorf("got %+v, want %+v", txn.Ops[0], want)
	}
	for name, p := range map[string]wire.Precondition{
		"no holder":                   {ConsumerHolder: &wire.ConsumerHolder{Consumer: claimID(1)}},
		"classes without inventories": {ProviderHas: &wire.ProviderHas{Provider: "a", Classes: []string{"A"}}},
		"negative usage":              {ProviderHas: &wire.ProviderHas{Provider: "a", MaxUsed: map[string]int64{"A": 1, "B": -1}}},
	} {
		given.Preconditions[1] = p
		if _, rejected := Txn(requestID(1), given); rejected == nil {
			t.Errorf("%s: the precondition was accepted, want an error", name)
		}
	}
}

func TestDetailsAreRecordedOnlyForClaimsThatRemain(t *testing.T) {
	claims := func(ids ...int) (all []wire.ConsumerClaim) {
		for _, n := range ids {
			details := &wire.ConsumerDetails{Login: "ann", StartedAt: time.UnixMicro(5)}
			all = append(all, wire.ConsumerClaim{UUID: claimID(n), Allocations: make([]wire.Allocation, 1), Details: details})
		}
		return all
	}
	got, rejected := ClaimDetailOps(wire.Txn{Ops: []wire.Op{
		{Claim: &wire.Claim{Consumers: claims(1, 2, 3, 4)}},
		{Release: &wire.Release{Consumers: []string{claimID(1), claimID(3)}}},
		{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: claimID(4)}}}},
		{Reshape: &wire.Reshape{Consumers: claims(5, 1)}},
	}})
	var want []tree.Op
	for _, n := range []int{2, 5, 1} {
		op := tree.SetDetails{Consumer: claimUUID(n), OnlyNew: true, Login: "ann"}
		op.Started = 5
		want = append(want, op)
	}
	if rejected != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, rejected, want)
	}
}

func TestGroupKeepsEveryCondition(t *testing.T) {
	got, err := groupOf(tree.New(), wire.Group{
		Name: "_a", Resources: map[string]int64{"B": 2, "A": 1}, Traits: []string{"C", "D"}, AnyTraits: [][]string{{"E", "F"}, {"G"}}, Forbidden: []string{"H", "I"},
		Aggregates: []string{claimID(1), claimID(2)}, AnyAggregates: [][]string{{claimID(3), claimID(4)}, {claimID(5)}}, NotAggregates: []string{claimID(6), claimID(7)},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := candidates.Group{
		Suffix: "_a", Resources: []candidates.Resource{{Class: "A", Amount: 1}, {Class: "B", Amount: 2}},
		Required: [][]string{{"C"}, {"D"}, {"E", "F"}, {"G"}}, Forbidden: []string{"H", "I"},
		MemberOf:  [][]tree.UUID{{claimUUID(1)}, {claimUUID(2)}, {claimUUID(3), claimUUID(4)}, {claimUUID(5)}},
		NotMember: []tree.UUID{claimUUID(6), claimUUID(7)},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the group differs (-want +got):\n%s", diff)
	}
}

func TestRequestKeepsTheConditionsOnAllGroups(t *testing.T) {
	q := wire.Question{Isolate: true, Prefer: "spread", SameSubtree: [][]string{{"_a", "_b"}}, RootTraits: []string{"A"}, RootForbidden: []string{"B"}}
	r, err := Request(tree.New(), q)
	if err != nil {
		t.Fatal(err)
	}
	got := wire.Question{Isolate: r.Policy == candidates.Isolate, SameSubtree: r.SameSubtree, RootTraits: r.RootRequired, RootForbidden: r.RootForbidden}
	if r.Prefer == candidates.Spread {
		got.Prefer = "spread"
	}
	if diff := cmp.Diff(q, got); diff != "" {
		t.Errorf("the request differs from the question (-want +got):\n%s", diff)
	}
	// A query would silently replace each of these.
	for _, q := range []wire.Question{{Groups: []wire.Group{{}}}, {Isolate: true}, {SameSubtree: q.SameSubtree}, {RootTraits: q.RootTraits}, {RootForbidden: q.RootForbidden}} {
		q.Query = "resources=VCPU:1"
		if _, err := ExpandQuestion(q); err == nil {
			t.Errorf("%+v was accepted, want an error", q)
		}
	}
}

func TestSearchRules(t *testing.T) {
	const query = "resources=VCPU:1"
	for _, c := range []struct {
		q     wire.Question
		rules candidates.Rules
		level string
	}{
		{wire.Question{Query: query, InOne: candidates.Machine}, candidates.PerClass, ""},
		{wire.Question{Query: query, InOne: candidates.Tree}, candidates.PerClass, ""},
		{wire.Question{Query: query, InOne: "numa"}, candidates.PerClass, "numa"},
		{wire.Question{Groups: []wire.Group{{Name: "_a"}}}, candidates.OneMachine, ""},
		{wire.Question{Groups: []wire.Group{{Name: "_a"}}, InOne: candidates.Tree}, candidates.OneMachine, candidates.Tree},
		{wire.Question{Groups: []wire.Group{{Name: "_a"}, {}}}, candidates.OneMachine, ""},
		{wire.Question{Groups: []wire.Group{{Name: "_a"}}, InOne: "rack"}, candidates.OneMachine, "rack"},
	} {
		if rules, level := Rules(c.q); rules != c.rules || level != c.level {
			t.Errorf("%+v: got the rules %v in one %q, want %v in one %q", c.q, rules, level, c.rules, c.level)
		}
	}
}
