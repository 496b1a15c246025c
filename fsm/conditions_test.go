package fsm

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// claimNeeding is like claim, with conditions.
func claimNeeding(consumer int, provider, class, conditions string) tree.ConsumerClaim {
	c := claim(consumer, provider, class, 1)
	c.Allocations[0].Conditions = conditions
	return c
}

// goldenTxnWithConditions has conditions in each place that can have some. Like the golden files, it never changes.
func goldenTxnWithConditions() tree.Txn {
	withIDs := claimIDs(22, "pool", "CUSTOM_VLAN", 1, 101)
	withIDs.Allocations[0].Conditions = tree.NoConditions
	claims := []tree.ConsumerClaim{claimNeeding(20, "host", "VCPU", "below=rack trait=CUSTOM_FAST"), claim(21, "host", "VCPU", 1), withIDs}
	return txn(tree.Claim{Consumers: claims}, tree.Reshape{Consumers: claims})
}

// smallViewWithConditions is smallViewWithSpaces with a claim that has conditions, and an expired one.
func smallViewWithConditions(t testing.TB) *View {
	t.Helper()
	v := smallViewWithSpaces(t)
	held := claimNeeding(930, "fra", "CUSTOM_VLAN", "avoid=twin group=inner%20net trait=CUSTOM_A|CUSTOM_B")
	held.Allocations = append(held.Allocations, claim(930, "fra", "CUSTOM_MAC", 1).Allocations[0])
	spread := claimNeeding(932, "fra", "CUSTOM_VLAN", "spread=CUSTOM_RACK|"+uuid(932).String())
	state, _, err := v.Tree.WithRules(tree.RulesConditions).Apply(start+12, txn(
		tree.Claim{Consumers: []tree.ConsumerClaim{held, claimNeeding(931, "fra", "CUSTOM_VLAN", "below=fra"), spread}},
		tree.SetHold{Consumer: uuid(931), Lease: 30},
		tree.EndHolds{Holds: []tree.EndedHold{{Consumer: uuid(931), Revision: v.Tree.Revision() + 1}}},
	), nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// A command that Command.Level misses would halt the members of the level before.
func TestConditionsNeedTheirLevel(t *testing.T) {
	for _, conditions := range []string{"trait=CUSTOM_FAST", tree.NoConditions} {
		claims := []tree.ConsumerClaim{claim(1, "host", "VCPU", 1), claimNeeding(2, "host", "VCPU", conditions)}
		for _, op := range []tree.Op{tree.Claim{Consumers: claims}, tree.Reshape{Consumers: claims}} {
			if level := (&Command{Txn: txn(tree.CreateTrait{}, op)}).Level(); level != LevelConditions {
				t.Errorf("%s with %q: got level %d, want %d", op.Kind(), conditions, level, LevelConditions)
			}
		}
	}
}

func TestDigestCoversConditions(t *testing.T) {
	digests := map[[32]byte]bool{}
	for _, conditions := range []string{"", "trait=A", "trait=B"} {
		j := newTestLog(t, nil)
		j.level(LevelConditions)
		j.seedState()
		j.mustApply(tree.Claim{Consumers: []tree.ConsumerClaim{claimNeeding(1, "spare", "VCPU", conditions)}})
		digests[j.m.View().Digest()] = true
	}
	if len(digests) != 3 {
		t.Errorf("got %d different digests for three states that differ in their conditions, want 3", len(digests))
	}
}

// Otherwise a search for many consumers with long conditions would exceed the size of a command.
func TestPackedCommandHasConditionsOnce(t *testing.T) {
	conditions := "group=" + strings.Repeat("x", 2000)
	var many tree.Claim
	for i := range 1000 {
		many.Consumers = append(many.Consumers, claimNeeding(i+1, "host", "VCPU", conditions))
	}
	if got := strings.Count(string(packed(t, Command{RequestID: requestID(start, 1), Txn: txn(many)})), conditions); got != 1 {
		t.Errorf("got the conditions %d times, want once", got)
	}
}
