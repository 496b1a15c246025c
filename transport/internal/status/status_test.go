package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

const start tree.Time = 1e15

// farm builds a state, operation by operation.
type farm struct {
	testing.TB
	state *tree.State
}

func newFarm(t testing.TB) *farm {
	return &farm{t, fsm.New(nil).View().Tree.WithRules(tree.RulesNewest)}
}

func (f *farm) apply(ops ...tree.Op) {
	f.Helper()
	var err error
	if f.state, _, err = f.state.Apply(start, tree.Txn{Ops: ops}, nil); err != nil {
		f.Fatal(err)
	}
}

func idOf(name string) tree.UUID { return tree.UUID(uuid.NewSHA1(uuid.Nil, []byte(name))) }

func (f *farm) add(name, parent, class string, total int64, traits ...string) {
	f.Helper()
	for _, trait := range traits {
		if !f.state.HasTrait(trait) {
			f.apply(tree.CreateTrait{Trait: trait})
		}
	}
	p := tree.PopulateProvider{UUID: idOf(name), Name: name, Traits: &traits}
	if parent != "" {
		p.Parent = tree.ByUUID(idOf(parent))
	}
	if class != "" {
		p.Inventories = &[]tree.InventoryOf{{Class: class, Total: total, MinUnit: 1, MaxUnit: total, StepSize: 1, Ratio: tree.One}}
	}
	f.apply(tree.Populate{Providers: []tree.PopulateProvider{p}})
}

func (f *farm) claim(user, provider, class string, amount int64) tree.UUID {
	f.Helper()
	id := idOf(user + provider)
	f.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{
		Consumer: id, Project: "lab", User: user, Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(idOf(provider)), Class: class, Amount: amount}},
	}}})
	return id
}

func (f *farm) provider(name string) tree.Provider {
	p, _ := f.state.Find(tree.ByUUID(idOf(name)))
	return p
}

// newLab has a marked host, a host with a counted inventory, an unmarked host, and licences.
func newLab(t *testing.T) *farm {
	f := newFarm(t)
	h100 := gpu.Facts{Model: "NVIDIA H100 80GB HBM3", MemoryMiB: 81559}.Traits()
	f.add("rack", "", "", 0)
	f.add("gpu-10", "rack", "", 0, "COMPUTE_NODE")
	f.add("gpu-10-numa", "gpu-10", "VCPU", 8)
	for _, i := range []string{"10", "2", "1", "0"} {
		f.add("gpu-10-gpu-"+i, "gpu-10-numa", gpu.Class, 1, h100...)
	}
	f.add("gpu-2", "rack", gpu.Class, 8)
	f.add("desk", "", "", 0)
	f.add("card", "desk", gpu.Class, 1, gpu.TraitUnusable)
	f.apply(tree.CreateResourceClass{Class: "CUSTOM_LICENCE"})
	f.add("licences", "", "CUSTOM_LICENCE", 10)

	f.claim("eva", "gpu-10-gpu-0", gpu.Class, 1)
	f.claim("eva", "licences", "CUSTOM_LICENCE", 4)
	f.apply(tree.SetDetails{Consumer: f.claim("", "gpu-2", gpu.Class, 3), Login: "bob"},
		tree.CordonProvider{Provider: tree.ByUUID(idOf("gpu-10-gpu-1")), Reason: tree.AgentReason + gpu.Process{PID: 42, User: "bob"}.UnclaimedReason()},
		tree.CordonProvider{Provider: tree.ByUUID(idOf("gpu-10-gpu-2")), Reason: "fan broken"})
	return f
}

// describe lists the entries of a status as host/index:count:state:user.
func describe(s *wire.Status) string {
	var entries []string
	for _, h := range s.Hosts {
		for _, g := range h.GPUs {
			entry := fmt.Sprintf("%s/%s:%d:%s", h.Name, g.Index, g.Count, g.State)
			if g.Holder != nil {
				entry += ":" + g.Holder.User
			}
			entries = append(entries, entry)
		}
	}
	for _, p := range s.Pools {
		entries = append(entries, fmt.Sprintf("%s:%d", p.Name, len(p.Shares)))
	}
	return strings.Join(entries, " ")
}

func TestBuild(t *testing.T) {
	f := newLab(t)
	for name, c := range map[string]struct {
		filter Filter
		want   string
	}{
		"all": {Filter{}, "desk/card:1:out_of_service gpu-2/:3:claimed:bob gpu-2/:5:free " +
			"gpu-10/0:1:claimed:eva gpu-10/1:1:unclaimed:bob gpu-10/2:1:out_of_service gpu-10/10:1:free licences:1"},
		"free":         {Filter{Free: true}, "gpu-2/:5:free gpu-10/10:1:free licences:0"},
		"user":         {Filter{Owner: cluster.Owner{User: "eva", Login: "eva"}}, "gpu-10/0:1:claimed:eva licences:1"},
		"login":        {Filter{Owner: cluster.Owner{User: "robert", Login: "bob"}}, "gpu-2/:3:claimed:bob gpu-10/1:1:unclaimed:bob"},
		"others login": {Filter{Owner: cluster.Owner{User: "ida", Login: "eva"}}, ""},
		"rack":         {Filter{Below: []tree.Provider{f.provider("rack")}, Free: true}, "gpu-2/:5:free gpu-10/10:1:free"},
		"pattern":      {Filter{Patterns: []string{"gpu-?"}}, "gpu-2/:3:claimed:bob gpu-2/:5:free"},
	} {
		c.filter.MaxHosts = 10
		if got := describe(Build(f.state, c.filter)); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestSummaryCountsOmittedHosts(t *testing.T) {
	s := Build(newLab(t).state, Filter{MaxHosts: 1})
	models := []wire.ModelCount{
		{Total: 9, Free: 5, Claimed: 3, OutOfService: 1},
		{Model: "H100 80GB", Total: 4, Free: 1, Claimed: 1, Unclaimed: 1, OutOfService: 1},
	}
	users := []wire.UserCount{{User: "bob", GPUs: 4}, {User: "eva", GPUs: 1}}
	if len(s.Hosts) != 1 || s.OmittedHosts != 2 || s.Summary.Hosts != 3 {
		t.Errorf("got %d hosts shown and %d omitted of %d, want 1 and 2 of 3", len(s.Hosts), s.OmittedHosts, s.Summary.Hosts)
	}
	if diff := cmp.Diff(models, s.Summary.Models); diff != "" {
		t.Errorf("models (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(users, s.Summary.Users); diff != "" {
		t.Errorf("users (-want +got):\n%s", diff)
	}
}

func TestAddUsage(t *testing.T) {
	f := newLab(t)
	f.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: idOf("gpu-10"), Every: 10}}})
	s := Build(f.state, Filter{Patterns: []string{"gpu-10"}, MaxHosts: 1})
	s.Now = treetime.UTC(start).Add(time.Minute)
	AddUsage(s, f.state, []cluster.Sample{
		{Provider: idOf("gpu-10-gpu-0"), MemoryMiB: 1, At: start - 1},
		{Provider: idOf("gpu-10-gpu-1"), MemoryMiB: 2, Utilization: 50, At: start + 50e6},
		{Provider: idOf("gpu-10-gpu-2"), MemoryMiB: 3, Utilization: -1, At: start + 30e6},
	})
	gpus := s.Hosts[0].GPUs
	if u := gpus[0].Usage; u != nil {
		t.Errorf("a sample from before the claim: %+v", u)
	}
	if u := gpus[1].Usage; u.MemoryMiB != 2 || *u.Utilization != 50 || u.Stale {
		t.Errorf("a recent sample: %+v", u)
	}
	if u := gpus[2].Usage; u.Utilization != nil || !u.Stale {
		t.Errorf("a sample from three heartbeats ago: %+v", u)
	}
}

func TestCompareNames(t *testing.T) {
	sorted := []string{"", "0", "1:2", "1:10", "2", "10", "a", "a01", "a1", "a1b", "a2", "a99999999999999999999999", "b"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got := compareNames(a, b); (got < 0) != (i < j) || (got == 0) != (i == j) {
				t.Errorf("compareNames(%q, %q) = %d", a, b, got)
			}
		}
	}
}

func TestFaultIsShownBesideClaimAndCordon(t *testing.T) {
	f, fault := newFarm(t), gpu.Fault{Problem: "it is hot", Remedy: "cool it"}
	f.add("box", "", gpu.Class, 1)
	f.claim("ann", "box", gpu.Class, 1)
	identifier, metadata := gpu.Facts{Fault: fault}.Record()
	f.apply(tree.CreateResourceClass{Class: gpu.RecordClass},
		tree.ChangeResources{Provider: tree.ByName("box"), Devices: []tree.Device{{Class: gpu.RecordClass, Identifier: identifier, Metadata: metadata}}})
	for _, step := range [][2]string{{tree.AgentReason + fault.Reason(), fault.Reason()}, {"repair", "repair; " + fault.Reason()}} {
		f.apply(tree.CordonProvider{Provider: tree.ByName("box"), Reason: step[0]})
		if got := Build(f.state, Filter{MaxHosts: 1}).Hosts[0].GPUs[0].Reason; got != step[1] {
			t.Errorf("got %q, want %q", got, step[1])
		}
	}
}
