package replica

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
)

func TestRemovedServerStops(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		follower := leader.addVoter("b")
		must(t, leader.RemoveServer(leader.self().ID))
		follower.awaitTerm()
		if got := leader.Failure(); !errors.Is(got, ErrRemoved) {
			t.Errorf("Failure() = %v, want %v", got, ErrRemoved)
		}
		must(t, follower.Usable())
	})
}

func TestEarlierConfigurationsStopNobody(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		joining := startServer(t, leader.network, "b")
		for name, s := range map[string]*testServer{"a joining server": joining, "a server that was added again": leader} {
			s.configurationApplied(raft.Configuration{Servers: []raft.Server{{ID: "other"}}})
			synctest.Wait()
			if err := s.Usable(); err != nil {
				t.Errorf("%s: Usable() = %v, want nil", name, err)
			}
		}
	})
}

func TestMembersAreToldFromOthers(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		member, stranger := leader.addNonvoter("b"), startServer(t, leader.network, "c")
		for s, want := range map[*testServer]bool{member: true, stranger: false} {
			name := s.options.NodeID
			addr, self, hasLeader := s.Leader()
			for check, got := range map[string]bool{
				"IsMember": s.IsMember(), "HasMember": leader.HasMember(name), "MemberAt": leader.MemberAt(name) == name, "Leader": hasLeader,
			} {
				if got != want {
					t.Errorf("node %s is a member according to %s: got %t, want %t", name, check, got, want)
				}
			}
			if self {
				t.Errorf("node %s takes itself for the leader at %s, want a follower", name, addr)
			}
		}
		if member.IsSelf(raft.Server{ID: "b@old", Address: "b"}) {
			t.Error("IsSelf() of an earlier server of the node = true, want false")
		}
	})
}

func TestLookUp(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		member := leader.addNonvoter("b")
		for _, id := range []string{"b", member.id} {
			found, voters, err := leader.LookUp(id)
			must(t, err)
			if !member.IsSelf(found) || voters != 1 {
				t.Errorf("LookUp(%s) = %v and %d voters, want %s and 1", id, found, voters, member.id)
			}
		}
		_, _, err := leader.LookUp("b@old")
		wantCode(t, "LookUp() of an earlier server", err, errs.MemberNotFound)
	})
}

func TestMovedMemberIsReached(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		moved := startServer(t, leader.network, "b")
		must(t, leader.AddNonvoter(moved.id, "old"))
		leader.RecordAddress(raft.Server{ID: moved.self().ID, Address: "old"}, "b")
		moved.awaitIndex(leader.write())
		if got := leader.MemberAt("b"); got != "b" {
			t.Errorf("MemberAt() of the new address = %q, want b", got)
		}
	})
}

func TestMemberReturnsToItsFirstAddress(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		must(t, leader.AddNonvoter("b@1", "first"))
		leader.RecordAddress(raft.Server{ID: "b@1", Address: "first"}, "second")
		for _, addr := range []string{"second", "first"} {
			must(t, leader.AddNonvoter("b@1", addr))
			if got := leader.MemberAt(addr); got != "b" {
				t.Errorf("MemberAt(%s) = %q, want b", addr, got)
			}
		}
	})
}

// Until a swap of addresses is complete, a member may run at the configured address of another.
func TestFoundMemberTakesOverAddress(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		for _, name := range []string{"b", "c", "d"} {
			must(t, leader.AddNonvoter(name+"@1", name))
		}
		for _, addr := range []string{"b", "d"} {
			leader.RecordAddress(raft.Server{ID: "c@1", Address: "c"}, addr)
			if got := leader.MemberAt(addr); got != "c" {
				t.Errorf("MemberAt(%s) = %q, want c", addr, got)
			}
		}
		leader.RecordAddress(raft.Server{ID: "d@1", Address: "d"}, "d")
		if got := leader.MemberAt("d"); got != "d" {
			t.Errorf("MemberAt(d) = %q after d has returned, want d", got)
		}
		addr, _, _ := leader.Leader()
		leader.RecordAddress(raft.Server{ID: "c@1", Address: "c"}, addr)
		if got := leader.MemberAt(addr); got == "c" || got == "" {
			t.Errorf("MemberAt(%s) = %q, want the leader", addr, got)
		}
	})
}

func TestConfigurationIndexSurvivesCompaction(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.addNonvoter("b")
		want := leader.LastIndex()
		for _, source := range []string{"log", "snapshot"} {
			leader.write()
			if got, err := leader.ConfigurationIndex(); got != want || err != nil {
				t.Errorf("ConfigurationIndex() from the %s = %d, %v; want %d", source, got, err, want)
			}
			must(t, leader.Snapshot())
		}
	})
}

// It would otherwise ask to join again at its next start.
func TestRemovalEndsJoining(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		b := leader.addNonvoter("b")
		must(t, b.owner.Change(func(id *datadir.Identity) error { id.Joining = true; return nil }))
		b.Stop(ErrRemoved)
		if got, err := datadir.Read(b.options.DataDir, "b"); got.Joining || err != nil {
			t.Errorf("got the identity %+v and the error %v, want one that is not joining", got, err)
		}
	})
}
