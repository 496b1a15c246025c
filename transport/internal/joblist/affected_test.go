package joblist

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func TestAffectedBy(t *testing.T) {
	apply := func(s *tree.State, ops ...tree.Op) *tree.State {
		t.Helper()
		next, _, err := s.Apply(1, tree.Txn{Ops: ops}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	host := tree.ByName("host")
	s := apply(tree.New().WithRules(tree.RulesNewest),
		tree.CreateProvider{UUID: tree.UUID{1}, Name: "host"},
		tree.SetInventories{Provider: host, Inventories: []tree.InventoryOf{{Class: "PGPU", Total: 8, MinUnit: 1, MaxUnit: 8, StepSize: 1, Ratio: tree.One}}},
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{2}, Project: "p", User: "ann", Allocations: []tree.AllocationOf{{Provider: host, Class: "PGPU", Amount: 2}}}}},
		tree.SubmitJob{Job: tree.JobSpec{ID: 1, Project: "p", User: "ann"}})
	gpus := func(n int64) tree.Op { return tree.SetUserLimit{User: tree.EveryUser, Class: "PGPU", Amount: n} }
	hours := func(n int64) tree.Op {
		return tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: n * 3600}
	}
	const submitted, run = "00000001", "00000002"
	for name, c := range map[string]struct {
		id       string
		duration time.Duration
		change   tree.Op
		want     string
	}{
		"submitted, too large": {submitted, 0, gpus(1), wire.EffectBlocked},
		"submitted, too long":  {submitted, 8 * time.Hour, hours(1), wire.EffectBlocked},
		"run, too large":       {run, 0, tree.SetLimit{Project: "p", Class: "PGPU", Amount: 1}, wire.EffectRejected},
		"run, too long":        {run, 8 * time.Hour, hours(1), wire.EffectRejected},
		"without a duration":   {run, 0, hours(1), wire.EffectShortened},
		"beside what is held":  {run, 0, gpus(3), wire.EffectDelayed},
		"small enough":         {run, 0, gpus(4), ""},
		"short enough":         {run, time.Hour, hours(1), ""},
	} {
		item := cluster.QueueItem{ID: c.id, Project: "p", User: "ann", Amounts: []candidates.Resource{{Class: "PGPU", Amount: 2}}, For: c.duration.Microseconds()}
		source := Source{State: s, Queue: []cluster.QueueItem{item}}
		got := ""
		for _, a := range source.AffectedBy(apply(s, c.change)) {
			got += a.Effect
		}
		if got != c.want {
			t.Errorf("%s: got the effect %q, want %q", name, got, c.want)
		}
	}
}
