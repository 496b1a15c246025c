package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// useAndRelease claims something for ann, and releases it.
func (s *jobStore) useAndRelease(what string) {
	s.t.Helper()
	succeed(s.t, s.Store, "claim", "new", what, "--name", "test", "--user", "ann")
	succeed(s.t, s.Store, "claim", "release", "test")
}

func TestLeftoversAreShownAsSuch(t *testing.T) {
	s := newJobStore(t)
	s.apply(wire.Op{CreateResourceClass: &wire.ResourceClassName{Name: "CUSTOM_BOARD"}})
	s.apply(wire.Op{Populate: &wire.Populate{Providers: []wire.PopulateProvider{
		{Name: "boards", Inventories: map[string]wire.Inventory{"CUSTOM_BOARD": {Total: 3, AfterUse: "clean"}}},
		{Name: "net", Inventories: map[string]wire.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.1-10.0.0.4", AfterUse: "1h"}}},
	}}})
	s.useAndRelease("boards:CUSTOM_BOARD=1")
	s.useAndRelease("net:IPV4_ADDRESS=2")
	s.expect("status boards", 0, "CLASS TOTAL FREE IN USE DIRTY BEING CLEANED FAILED RESTING", "BOARD 3 2 0 1 0 0 0",
		"POOL *", "boards BOARD 1 (dirty) * when cleaned - left by ann (test)", "boards BOARD 2 of 3 free")
	hasInOrder(t, succeed(t, s.Store, "status", "net"), "RESTING", "10.0.0.1,10.0.0.2", "(resting)", "in 1h")
	s.expect("claim list boards", 0, "CONSUMER ID UUID *", "dirty, left by ann (test) - * - DIRTY when cleaned CUSTOM_BOARD=1")
	for _, args := range [][]string{{"net:IPV4_ADDRESS=@10.0.0.1"}, {"--find", "IPV4_ADDRESS=@10.0.0.1"}} {
		_, errs, _ := run(t, "", append([]string{"claim", "new", "--endpoint", s.URL}, args...)...)
		hasInOrder(t, errs, "id 10.0.0.1 is resting until ")
	}
	_, errs, _ := run(t, "", "provider", "remove", "boards", "--endpoint", s.URL)
	_, uuid, found := strings.Cut(errs, "claim release --clean ")
	if !found || strings.Contains(errs, "drain") {
		t.Fatalf("removing a dirty provider printed %q, want the advice to release it, and not to drain it", errs)
	}
	uuid, _, _ = strings.Cut(uuid, `"`)
	if out := succeed(t, s.Store, "claim", "show", uuid); strings.Contains(out, "process") {
		t.Errorf("got a process for a leftover, want none:\n%s", out)
	}
	s.expect("drain boards", 0, "boards is out of service.", "boards is not in use, but has leftovers: 1 dirty. Cleaners skip it while it is cordoned. To put *")
	s.expect("drain net", 0, "net is out of service.", "net is not in use, but has leftovers: 2 resting. To put *")
}

// doctorFindings returns the findings of one check.
func (s *jobStore) doctorFindings(check string) (all []wire.Finding) {
	s.t.Helper()
	out, errs, _ := run(s.t, "", "doctor", "-o", "json", "--timeout", "1m", "--endpoint", s.URL)
	var result struct{ Findings []wire.Finding }
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		s.t.Fatalf("doctor printed %s%s: %v", out, errs, err)
	}
	for _, f := range result.Findings {
		if f.Check == check {
			all = append(all, f)
		}
	}
	return all
}

func TestClosedPoolsAreReported(t *testing.T) {
	s := newJobStore(t)
	s.apply(wire.Op{Populate: &wire.Populate{Providers: []wire.PopulateProvider{
		{Name: "net", Inventories: map[string]wire.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.1-10.0.0.4"}}},
	}}})
	s.apply(wire.Op{ClosePools: &wire.ClosePools{}})
	const remedy = "treenode uncordon --pools"
	hasInOrder(t, succeed(t, s.Store, "status"), "out of service: closed since a restore", "warning: the pools of ids are closed", remedy)
	if got := s.doctorFindings("pools"); len(got) != 1 || !strings.Contains(got[0].Fix, remedy) {
		t.Errorf("got the findings %+v, want one with the fix %q", got, remedy)
	}
	succeed(t, s.Store, "uncordon", "--pools")
	if out := succeed(t, s.Store, "status"); strings.Contains(out, "closed") {
		t.Errorf("the pools are open, but the status is\n%s", out)
	}
}

func TestDoctorSeparatesIDsFromNovaServers(t *testing.T) {
	s := newJobStore(t)
	s.apply(wire.Op{Populate: &wire.Populate{Providers: []wire.PopulateProvider{
		{Name: "compute", Traits: []string{"COMPUTE_NODE"}, Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}},
		{Name: "net", Inventories: map[string]wire.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.1-10.0.0.4", AfterUse: "1h"}}},
	}}})
	server := consumerOfID("5e000001")
	succeed(t, s.Store, "claim", "replace", server, "compute:VCPU=1", "net:IPV4_ADDRESS=@10.0.0.3")
	succeed(t, s.Store, "claim", "new", "compute:VCPU=1")
	succeed(t, s.Store, "claim", "new", "compute:VCPU=1", "net:IPV4_ADDRESS=1", "--for", "1h")
	succeed(t, s.Store, "trait", "add", "compute", "OWNER_NOVA")

	got := s.doctorFindings("nova")
	if len(got) != 1 || got[0].About != server || !strings.Contains(got[0].Found, "on compute has IPV4_ADDRESS=@10.0.0.3") {
		t.Fatalf("got the findings %+v, want one about the address of %s", got, server)
	}
	txn := strings.Split(got[0].Fix, "'")[1]
	if out, errs, code := run(t, txn, "txn", "-f", "-", "--endpoint", s.URL); code != 0 {
		t.Fatalf("the fix %s: got exit code %d and\n%s%s", txn, code, out, errs)
	}
	hasInOrder(t, succeed(t, s.Store, "claim", "list", "--holding", "10.0.0.3"), "ids-of-"+server)
	hasInOrder(t, succeed(t, s.Store, "claim", "show", server), "VCPU")
	if got := s.doctorFindings("nova"); got != nil {
		t.Errorf("after the fix: got the findings %+v, want none", got)
	}
}
