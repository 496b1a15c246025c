package status

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/treetime"
)

// Ann has had one GPU for three hours, under an idle limit of two.
func TestIdleLimit(t *testing.T) {
	t.Parallel()
	const hour, fromLeader = 3600, "no job is waiting"
	watched := cluster.Sample{IdleSeconds: 3 * hour, WatchedSeconds: 3 * hour}
	for name, c := range map[string]struct {
		traits                 []string
		shared, noAgent, noEnd bool
		sample                 cluster.Sample
		wantExempt, wantSpared string
	}{
		"beyond the limit": {traits: []string{"CUSTOM_PCI_10DE_20B5"}, sample: watched, wantSpared: fromLeader},
		"within the limit": {sample: cluster.Sample{IdleSeconds: hour, WatchedSeconds: hour}},
		"at work":          {sample: cluster.Sample{Utilization: 90}},
		"no end":           {noEnd: true, sample: cluster.Sample{IdleSeconds: 3 * hour}, wantSpared: sparedEndless},
		"shared":           {shared: true, sample: watched, wantExempt: exemptShared, wantSpared: exemptShared},
		"never watched":    {sample: cluster.Sample{IdleSeconds: 3 * hour}, wantExempt: exemptUnwatched, wantSpared: exemptUnwatched},
		"no agent":         {noAgent: true, wantExempt: exemptNoAgent},
		"MIG":              {traits: []string{gpu.TraitMIG}, wantExempt: exemptPart},
		"AMD":              {traits: []string{"CUSTOM_PCI_1002_740F"}, wantExempt: exemptVendor},
		"no utilization":   {sample: cluster.Sample{Utilization: -1}, wantExempt: exemptUnknown},
		"slow driver":      {sample: cluster.Sample{DriverSeconds: 9}, wantExempt: exemptSlow},
		"display":          {sample: cluster.Sample{Utilization: 3, IdleSeconds: hour}, wantExempt: exemptDisplay},
	} {
		f := newFarm(t)
		f.add("host", "", "", 0, "COMPUTE_NODE")
		total := int64(1)
		if c.shared {
			total = 2
		}
		f.add("card", "host", "PGPU", total, c.traits...)
		claim, card := idOf("claim"), tree.AllocationOf{Provider: tree.ByName("card"), Class: "PGPU", Amount: 1}
		ops := []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: claim, Project: "lab", User: "ann", Allocations: []tree.AllocationOf{card}}}}}
		if !c.noEnd {
			ops = append(ops, tree.SetHold{Consumer: claim, Lease: 30})
		}
		f.apply(ops...)
		if !c.noAgent {
			f.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: idOf("host"), Every: 60}}})
		}
		c.sample.Provider, c.sample.At = idOf("card"), start+tree.Time(3*time.Hour/time.Microsecond)
		live := cluster.LiveResponse{Usage: []cluster.Sample{c.sample}, Spared: []cluster.Spared{{Consumer: claim, Reason: fromLeader}}}
		check := func(when, wantExempt, wantSpared string) {
			status := Build(f.state, Filter{MaxHosts: 1})
			status.Now = treetime.UTC(c.sample.At)
			AddUsage(status, f.state, live.Usage)
			AddIdleLimit(status, f.state, &live)
			if g := status.Hosts[0].GPUs[0]; g.IdleExempt != wantExempt || g.Holder.IdleSpared != wantSpared {
				t.Errorf("%s, %s: got exempt %q and spared %q, want %q and %q", name, when, g.IdleExempt, g.Holder.IdleSpared, wantExempt, wantSpared)
			}
		}
		check("without a limit", "", "")
		f.apply(tree.SetUserLimit{User: tree.EveryUser, Class: tree.IdleClass, Amount: 2 * hour})
		check("with a limit", c.wantExempt, c.wantSpared)
	}
}
