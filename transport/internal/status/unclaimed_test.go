package status

import (
	"fmt"
	"slices"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// expiredLab has a host with an agent and three GPUs. The lease of ann's job on the first has run out.
func expiredLab(t *testing.T) *farm {
	f := newFarm(t)
	f.add("host", "", "", 0, "COMPUTE_NODE")
	for i := range 3 {
		f.add(fmt.Sprint("gpu-", i), "host", gpu.Class, 1)
	}
	job := idOf("job")
	f.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: idOf("host"), Every: 20}}},
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: job, User: "ann", Allocations: []tree.AllocationOf{{Provider: tree.ByName("gpu-0"), Class: gpu.Class, Amount: 1}}}}},
		tree.SetHold{Consumer: job, Lease: 30}, tree.EndHolds{Holds: []tree.EndedHold{{Consumer: job, Revision: f.state.Revision() + 1}}})
	return f
}

func TestProcessesWithoutAClaim(t *testing.T) {
	f := expiredLab(t)
	f.claim("bob", "gpu-1", gpu.Class, 1)
	f.apply(tree.CordonProvider{Provider: tree.ByName("gpu-0"), Reason: "fan"}, tree.SetUnclaimed{Host: tree.ByName("host"), Uses: []tree.UnclaimedUse{
		{Job: true, User: "ann-login", Providers: []tree.UUID{idOf("gpu-0")}},
		{User: "cai", Providers: []tree.UUID{idOf("gpu-1")}},
		{Job: true, User: "dan"},
	}})
	status := Build(f.state, Filter{MaxHosts: 1, Withheld: []cluster.Withheld{{Provider: idOf("gpu-2"), Reason: "locked"}}})
	var got []string
	for _, g := range status.Hosts[0].GPUs {
		if g.Holder != nil {
			got = append(got, g.State+" "+g.Holder.User)
		} else {
			got = append(got, g.State+" "+g.Reason)
		}
		if g.Unclaimed != nil {
			got = append(got, "beside "+(*g.Unclaimed)[0].User)
		}
	}
	for _, u := range status.Unclaimed {
		got = append(got, "no GPU "+u.Holder.User)
	}
	if want := []string{"unclaimed ann", "claimed bob", "beside cai", "out_of_service locked", "no GPU dan"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := status.Hosts[0].GPUs[0].Holder.JobID, idOf("job").String()[:8]; got != want {
		t.Errorf("got the ID %q for ann's job, want %q", got, want)
	}
	if list := ListUnclaimed(f.state, start, Filter{Below: []tree.Provider{f.provider("gpu-0")}}); len(list) != 1 || list[0].Holder.Consumer != idOf("job").String() {
		t.Errorf("on gpu-0: got %+v, want ann's job", list)
	}
}

func TestExpiredJobMayRunWhileItsAgentIsSilent(t *testing.T) {
	f := expiredLab(t)
	check := func(when string, seconds tree.Time, want bool) {
		t.Helper()
		list := ListUnclaimed(f.state, start+seconds*1e6, Filter{})
		if got := len(list) == 1 && list[0].Unconfirmed; got != want {
			t.Errorf("%s: got %+v, want an unconfirmed job: %v", when, list, want)
		}
	}
	check("before the host can be found silent", 30, true)
	check("if it was not", 60, false)
	f.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: idOf("host"), Every: 20, SilentSince: start}}})
	check("while it is silent", 3600, true)
}

func TestReportOfASilentAgentIsUnconfirmed(t *testing.T) {
	f := expiredLab(t)
	f.apply(tree.SetUnclaimed{Host: tree.ByName("host"), Uses: []tree.UnclaimedUse{{Job: true, Providers: []tree.UUID{idOf("gpu-0")}}}},
		tree.CordonProvider{Provider: tree.ByName("gpu-1"), Reason: wire.AgentReason + gpu.Process{PID: 7}.UnclaimedReason()})
	for _, silentSince := range []tree.Time{0, start} {
		f.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: idOf("host"), Every: 20, SilentSince: silentSince}}})
		list, want := ListUnclaimed(f.state, start, Filter{}), silentSince != 0
		if len(list) != 2 || list[0].Unconfirmed != want || list[1].Unconfirmed != want {
			t.Errorf("got %+v, want two processes with Unconfirmed %v", list, want)
		}
	}
}
