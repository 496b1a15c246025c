package api

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// claimNeeding returns an operation that claims a CPU of the provider "other" with the given conditions.
func claimNeeding(n int, conditions string) string {
	return fmt.Sprintf(`{"claim": {"consumers": [{"uuid": %q, "allocations": [
		{"provider": "other", "resources": {"VCPU": 1}, "conditions": {"VCPU": %s}}]}]}}`, claimID(n), conditions)
}

func (l *storedLab) allocationsOf(n int) []wire.Allocation {
	l.t.Helper()
	return decoded[wire.ConsumerAnswer](l.t, l.want(200, "olga", "GET /v1/consumers/"+claimID(n), "")).Consumer.Allocations
}

func jsonText(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEveryConditionIsReadAsItWasWritten(t *testing.T) {
	l := newStoredLab(t)
	a, b := claimID(801), claimID(802) // of nothing that exists
	all := wire.Conditions{
		Groups: []string{"100% a|b", "cpu"}, Traits: []string{"CUSTOM_GONE"}, AnyTraits: [][]string{{"B", "A"}}, Forbidden: []string{"C"},
		Aggregates: []string{a}, AnyAggregates: [][]string{{b, a}}, NotAggregates: []string{b}, InTree: a, Below: b, Avoid: []string{a, b},
		InOne: "tree", RootTraits: []string{"D"}, RootForbidden: []string{"E"}, Isolate: true, SameSubtree: [][]string{{"cpu", "my switch"}},
		EmptyGroups: []wire.EmptyGroup{{
			Name: "my switch", Traits: []string{"F"}, AnyTraits: [][]string{{"G", "H"}}, Forbidden: []string{"I"},
			Aggregates: []string{a}, AnyAggregates: [][]string{{a, b}}, NotAggregates: []string{b}, InTree: a,
		}},
		GPUs:   &wire.GPUConditions{Model: "a100|h100,!pcie", MemoryMiB: 40960, OneModel: true},
		Spread: "RACK", SpreadWith: a, Splittable: true, Side: wire.SideTarget, TooMany: true,
	}
	for field, value := range reflect.ValueOf(all).Fields() {
		if value.IsZero() {
			t.Errorf("the sample lacks %s, want every field", field.Name)
		}
	}
	l.txn(200, "olga", claimNeeding(1, jsonText(t, all)))
	if diff := cmp.Diff(all, l.allocationsOf(1)[0].Conditions["VCPU"]); diff != "" {
		t.Errorf("the conditions differ (-written +read):\n%s", diff)
	}
}

func TestClaimIsWrittenAsItWasRead(t *testing.T) {
	l := newStoredLab(t)
	l.apply(tree.CreateTrait{Trait: "CUSTOM_OLD"})
	l.apply(tree.SetName{Of: tree.OfAggregate, UUID: tree.UUID{15: 1}, Name: "eu"})
	gpu, _ := l.node.View().Tree.Find(tree.ByName("box_gpu1"))
	const id = wire.HeaderRequestID
	first := txnOf(claimNeeding(1, `{"forbidden": ["CUSTOM_OLD"], "avoid": ["box_gpu1"], "aggregates": ["eu"]}`))
	l.want(200, "olga", "POST /v1/txn", first, id, requestID(500).String())
	read := l.allocationsOf(1)
	want := wire.Conditions{Forbidden: []string{"CUSTOM_OLD"}, Avoid: []string{gpu.UUID().String()}, Aggregates: []string{tree.UUID{15: 1}.String()}}
	if diff := cmp.Diff(want, read[0].Conditions["VCPU"]); diff != "" {
		t.Fatalf("the conditions differ (-want +got):\n%s", diff)
	}

	l.apply(tree.RemoveTrait{Trait: "CUSTOM_OLD"})
	l.apply(tree.RemoveProvider{Provider: tree.ByName("box_gpu1")})
	if text := l.want(200, "olga", "POST /v1/txn", first, id, requestID(500).String()); !decoded[wire.Result](t, text).Replayed {
		t.Errorf("a retry with a name that has gone: got %s, want the first result", text)
	}
	write := func(allocations []wire.Allocation) []wire.Allocation {
		l.want(200, "olga", "POST /v1/claims", jsonText(t, wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: claimID(1), Allocations: allocations}}}))
		return l.allocationsOf(1)
	}
	if diff := cmp.Diff(read, write(read)); diff != "" {
		t.Errorf("the claim has changed (-read +read again):\n%s", diff)
	}

	// An older program changes only the amounts.
	got := write([]wire.Allocation{{Provider: "box_gpu0", Resources: map[string]int64{"PGPU": 1}, Conditions: read[0].Conditions}})
	if got[0].Conditions != nil {
		t.Errorf("with the conditions of another class: got %+v, want none", got[0].Conditions)
	}
	write(read)
	read[0].Conditions["VCPU"] = wire.Conditions{}
	if got := write(read)[0].Conditions; got != nil {
		t.Errorf("after an empty object: got %+v, want no conditions", got)
	}
}

func TestAdditionStatesConditions(t *testing.T) {
	l := newAmendLab(t)
	add := func(conditions string) string {
		return l.amend("ann", 1, `"add": [{"provider": "host-1", "resources": {"VCPU": 1}, "conditions": {"VCPU": `+conditions+`}}]`)
	}
	add(`{"avoid": ["host-2"], "side": "source"}`)
	other, _ := l.node.View().Tree.Find(tree.ByName("host-2"))
	if diff := cmp.Diff(wire.Conditions{Avoid: []string{other.UUID().String()}}, l.allocationsOf(1)[0].Conditions["VCPU"]); diff != "" {
		t.Errorf("the conditions differ (-want +got):\n%s", diff)
	}
	for conditions, want := range map[string]string{`{"below": "nowhere"}`: "", `{"traits": [""]}`: ".traits[0]"} {
		if got, want := add(conditions), "invalid amend.add[0].conditions.VCPU"+want; got != want {
			t.Errorf("%s: got %q, want %q", conditions, got, want)
		}
	}
	add(`{}`)
	if got := l.allocationsOf(1)[0].Conditions; got != nil {
		t.Errorf("after an empty object: got %+v, want no conditions", got)
	}
}

func TestInvalidConditionsNameTheirField(t *testing.T) {
	l := newStoredLab(t)
	for conditions, want := range map[string]string{
		`{"traits": ["A", ""]}`:                  ".traits[1]",
		`{"any_aggregates": [["a"], []]}`:        ".any_aggregates[1]",
		`{"side": "left"}`:                       ".side",
		`{"spread": "RACK"}`:                     ".spread_with",
		`{"spread": "RACK", "spread_with": "x"}`: ".spread_with",
		`{"gpus": {"memory_mib": -1}}`:           ".gpus.memory_mib",
		`{"empty_groups": [{}]}`:                 ".empty_groups[0].name",
		`{"colour": "red"}`:                      ".colour",
		`{"below": "nowhere"}`:                   "",
		`{"aggregates": ["nothing"]}`:            "",

		`{"empty_groups": [{"name": "x", "resources": {"VCPU": 1}}]}`:        ".empty_groups[0].resources",
		`{"empty_groups": [{"name": "x", "forbidden": [""]}]}`:               ".empty_groups[0].forbidden[0]",
		`{"groups": ["` + strings.Repeat(" ", 1000) + `"]}`:                  "",
		`{"any_traits": [["A"` + strings.Repeat(`, "ABCDEFGH"`, 300) + `]]}`: "",
	} {
		e := decoded[wire.ErrorBody](t, l.txn(400, "olga", claimNeeding(1, conditions))).Error
		if want = "ops[0].claim.consumers[0].allocations[0].conditions.VCPU" + want; e.Code != wire.CodeInvalid || e.Field != want {
			t.Errorf("%.60s: got %s in %s, want %s in %s", conditions, e.Code, e.Field, wire.CodeInvalid, want)
		}
	}
}

// Their decoded form is large for its JSON.
func TestManyShortConditionsFitIntoARequest(t *testing.T) {
	l := newStoredLab(t)
	l.want(200, "olga", "PATCH /v1/providers/other/inventories", `{"inventories": {"VCPU": {"total": 2000}}}`)
	var claim wire.Claim
	for i := range 2000 {
		cpu := wire.Allocation{Provider: "other", Resources: map[string]int64{"VCPU": 1}, Conditions: map[string]wire.Conditions{"VCPU": {}}}
		claim.Consumers = append(claim.Consumers, wire.ConsumerClaim{UUID: claimID(i + 1), Allocations: []wire.Allocation{cpu}})
	}
	l.want(200, "olga", "POST /v1/claims", jsonText(t, claim))
}

func TestNamesInConditionsNeedTheRightToReadProviders(t *testing.T) {
	l := newStoredLab(t)
	gpu, _ := l.node.View().Tree.Find(tree.ByName("box_gpu1"))
	for i, c := range []struct {
		token string
		shown bool
	}{{"ann", true}, {"bob", false}} {
		text := l.want(200, c.token, "POST /v1/txn?changes=true", txnOf(claimNeeding(i+1, `{"avoid": ["`+gpu.UUID().String()+`"]}`), holdOp(i+1, forAnHour)))
		text += l.want(200, c.token, "GET /v1/consumers/"+claimID(i+1)+"/hold", "")
		if strings.Contains(text, "avoid=box_gpu1") != c.shown || strings.Contains(text, "box") != c.shown {
			t.Errorf("%s: got %s, want the provider's name shown = %t", c.token, text, c.shown)
		}
		if !strings.Contains(strings.ReplaceAll(text, " ", ""), `"kind":"conditions"`) {
			t.Errorf("%s: got %s, want a change of conditions", c.token, text)
		}
	}
}

// WatchClaim claims again from the hold, also after a restore.
func TestHoldWithoutLeaseHasConditions(t *testing.T) {
	l := newStoredLab(t)
	l.want(200, "bob", "POST /v1/txn", txnOf(claimNeeding(1, `{"forbidden": ["CUSTOM_OLD"]}`), holdOp(1, forAnHour)))
	if text := l.want(200, "bob", "GET /v1/consumers/"+claimID(1)+"/hold", ""); !strings.Contains(text, "CUSTOM_OLD") {
		t.Errorf("got %s, want the forbidden trait CUSTOM_OLD", text)
	}
}

func TestConditionsWaitForTheirLevel(t *testing.T) {
	l := newStoredLab(t)
	view := *l.node.View()
	view.Tree = view.Tree.WithRules(tree.RulesSpaces)
	l.s = newTestServer(t, viewNode{l.node, &view}, Config{Auth: l})
	for route, body := range map[string]string{
		"POST /v1/txn?dry_run=true": txnOf(claimNeeding(1, `{"traits": ["A"]}`)),
		"POST /v1/claims":           amendBody(1, `"add": [{"provider": "other", "resources": {"VCPU": 1}, "conditions": {"VCPU": {}}}]`),
	} {
		if text := l.want(503, "olga", route, body); !strings.Contains(text, "format level 15") {
			t.Errorf("%s: got %s, want the level that the request needs", route, text)
		}
	}
}

// viewNode shows one view to every read.
type viewNode struct {
	*storetest.Node
	view *fsm.View
}

func (n viewNode) Read(context.Context, cluster.Level, uint64) (*fsm.View, error) { return n.view, nil }
