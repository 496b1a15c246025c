package scheduler

import (
	"reflect"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// Two farms have the same history. Before each round, one of them asks which entries need none.
func TestRoundAcceptsUncontestedEntriesToo(t *testing.T) {
	t.Parallel()
	first, accepted := testseed.Get(t), 0
	for seed := first; seed < first+40; seed++ {
		asked, plain := newHistory(t, seed), newHistory(t, seed)
		for _, h := range []*history{asked, plain} {
			h.shapes = append(h.shapes[:2], []option{also(licence, 1)}, []option{also(licence, 2)}, []option{also("VCPU", 5)},
				[]option{also("VCPU", 2), submitted}, []option{also("VCPU", 8), also(licence, 1)})
			h.apply(tree.SetUserLimit{User: "ann", Class: "VCPU", Amount: 8}, tree.SetLimit{Project: "p0", Class: "VCPU", Amount: 12})
		}
		for step := range 40 {
			for range 3 {
				asked.step()
				plain.step()
			}
			asked.decided = nil
			asked.scheduler.ServeUncontested(asked.input(), asked)
			early := asked.decided
			if got, want := asked.decisions(), plain.decisions(); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: got %q, want %q as with rounds alone", seed, step, got, want)
			}
			for _, e := range early {
				if c := asked.claims[e]; c.rejected || !slices.Contains(asked.decided, e) {
					t.Fatalf("seed %d, step %d: got claim %s without a round, want only claims that the round accepts", seed, step, c.name)
				}
			}
			accepted += len(early)
		}
	}
	if accepted == 0 {
		t.Error("got no claim without a round, want some")
	}
}
