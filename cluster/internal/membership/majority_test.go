package membership

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replacement"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

func (w *fakeCluster) DemoteVoter(id raft.ServerID) error {
	i := slices.IndexFunc(w.servers, func(s raft.Server) bool { return s.ID == id })
	w.servers[i].Suffrage = raft.Nonvoter
	return nil
}

// Whether a voter may lose its vote depends only on the voters that remain.
func TestRemainingVotersMustRespond(t *testing.T) {
	t.Parallel()
	changes := map[string]func(context.Context, *Membership) error{
		"demotion": func(ctx context.Context, m *Membership) error { return m.demoteVoter(ctx, "n3@a") },
		"removal":  func(ctx context.Context, m *Membership) error { return m.RemoveMember(ctx, "n3") },
	}
	for name, change := range changes {
		for _, c := range []struct {
			down []string
			want errs.Code
		}{
			{nil, ""},
			{[]string{"n3"}, ""},
			{[]string{"n2"}, errs.LastVoter},
			{[]string{"n2", "n3"}, errs.LastVoter},
		} {
			w, m := newLeader(t, "n1", "n2", "n3")
			for _, node := range c.down {
				delete(w.nodes, node+":1")
			}
			err := change(t.Context(), m)
			if errs.CodeIn(err) != c.want {
				t.Errorf("%s of n3 while %v are down: got %v, want code %q", name, c.down, err, c.want)
			}
			votes := len(w.servers) == 3 && w.servers[2].Suffrage == raft.Voter
			if want := c.want != ""; votes != want {
				t.Errorf("%s of n3 while %v are down: it votes: %t, want %t", name, c.down, votes, want)
			}
		}
	}
}

// The error advises the removal of another node only if that would be accepted.
func TestRemovalAdviceIsNotCircular(t *testing.T) {
	t.Parallel()
	for _, down := range [][]string{{"n2"}, {"n2", "n3"}} {
		w, m := newLeader(t, "n1", "n2", "n3")
		for _, node := range down {
			delete(w.nodes, node+":1")
		}
		refusal := m.RemoveMember(t.Context(), "n3")
		if refusal == nil {
			t.Fatalf("while %v are down: n3 is removed, want a refusal", down)
		}
		advised := strings.Contains(refusal.Error(), "cluster remove n2")
		if err := m.RemoveMember(t.Context(), "n2"); advised != (err == nil) {
			t.Errorf("while %v are down: got the advice %q, and the removal of n2 returns %v", down, refusal, err)
		}
	}
}

func (w *fakeCluster) AddVoter(s raft.Server) error {
	if !slices.Contains(w.servers, s) {
		w.servers = append(w.servers, s)
	}
	w.servers[slices.Index(w.servers, s)].Suffrage = raft.Voter
	return nil
}

// When a removal returns, a demoted member already has the vote that the cluster needs to survive a failure.
func TestRemovalRestoresVote(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1", "n2", "n3")
	m.Level = fsm.Level
	w.servers = append(w.servers, raft.Server{ID: "n4@a", Address: "n4:1", Suffrage: raft.Nonvoter})
	if err := m.storeRecord("n4@a", replacement.Record{State: replacement.Demoted}); err != nil {
		t.Fatal(err)
	}
	if err := m.RemoveMember(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	if len(w.servers) != 3 || w.servers[2].Suffrage != raft.Voter {
		t.Errorf("got %v, want n1, n2 and n4 as voters", w.servers)
	}
}

// A voter's data or vote is given up only if a majority of all voters follows this leader without it.
func TestVoterIsGivenUpOnlyWithMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, giveUp := range map[string]func(*fakeCluster, *Membership) error{
			"quarantine": func(_ *fakeCluster, m *Membership) error { return m.confirmDispensable(t.Context(), "n3@a") },
			"displacement": func(w *fakeCluster, m *Membership) error {
				return m.displace(t.Context(), w.servers[2], joinRequest{RaftID: "n3@b", Peer: "n3:1"})
			},
			"demotion": func(w *fakeCluster, m *Membership) error {
				return m.takeStep(t.Context(), replacement.Cluster{Servers: w.servers}, replacement.Step{Demote: "n3@a"})
			},
		} {
			for _, c := range []struct {
				down    string
				deposed bool
				want    errs.Code
			}{{}, {down: "n2:1", want: errs.NotReady}, {deposed: true, want: errs.NotReady}} {
				w, m := newLeader(t, "n1", "n2", "n3")
				delete(w.nodes, c.down)
				w.deposed = c.deposed
				if err := giveUp(w, m); errs.CodeIn(err) != c.want {
					t.Errorf("%s with %+v: got %v, want the code %q", name, c, err, c.want)
				}
			}
		}
	})
}

// A notice of a demotion lets a server skip its clearance, so a deposed leader sends none.
func TestDemotionNoticeNeedsCurrentLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sent := errors.New("the notice was sent")
		for _, c := range []struct{ deposed, promoted, want bool }{{want: true}, {deposed: true}, {promoted: true}} {
			w, m := newLeader(t, "n1", "n2", "n3")
			w.deposed, w.askErr = c.deposed, sent
			w.change("n3:1", func(h *peer.Hello) { h.NeedsClearance = true })
			demoted := raft.Server{ID: "n3@a", Address: "n3:1", Suffrage: raft.Nonvoter}
			if !c.promoted {
				w.servers[2] = demoted
			}
			if err := m.notifyDemoted(t.Context(), demoted); errors.Is(err, sent) != c.want {
				t.Errorf("%+v: got %v, want a notice: %t", c, err, c.want)
			}
		}
	})
}

// A new server at the address of an old one ignores the notices for that one.
func TestNoticeForAnotherServerIsRejected(t *testing.T) {
	t.Parallel()
	_, m := newLeader(t, "n1")
	for _, op := range []string{"removed", "demoted"} {
		if err := m.handleAdmin(t.Context(), adminRequest{Op: op, ID: "n1@former"}); errs.CodeIn(err) != errs.Invalid {
			t.Errorf("%s: got %v, want the code %s", op, err, errs.Invalid)
		}
	}
}

// Non-voters neither complete a majority nor raise it.
func TestNonVotersDoNotCountForMajority(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members, down string // n4 and n5 are non-voters
		want          errs.Code
	}{
		{"n1 n2 n3", "n2", errs.LastVoter},
		{"n1 n2 n3", "n4 n5", ""},
		{"n3", "", errs.LastVoter},
	} {
		w, m := newLeader(t, strings.Fields(c.members)...)
		w.addNonVoters("n4", "n5")
		for node := range strings.FieldsSeq(c.down) {
			delete(w.nodes, node+":1")
		}
		if err := m.RemoveMember(t.Context(), "n3"); errs.CodeIn(err) != c.want {
			t.Errorf("removal of n3 from the voters %s while %q are down: got %v, want the code %q", c.members, c.down, err, c.want)
		}
	}
}

func (w *fakeCluster) addNonVoters(nodes ...string) {
	for _, node := range nodes {
		w.nodes[node+":1"] = peer.Hello{NodeID: node, RaftID: node + "@a", Peer: node + ":1", Level: fsm.Level}
		w.servers = append(w.servers, raft.Server{ID: raft.ServerID(node + "@a"), Address: raft.ServerAddress(node + ":1"), Suffrage: raft.Nonvoter})
	}
}

func TestVoterIsDemotedOnlyAtItsOwnRequest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		response peer.Hello
		want     raft.ServerSuffrage
	}{
		{peer.Hello{RaftID: "n3@a", NonVoter: true}, raft.Nonvoter},
		{peer.Hello{RaftID: "n3@a"}, raft.Voter},
		{peer.Hello{RaftID: "n3@b", NonVoter: true}, raft.Voter},
	} {
		w, m := newLeader(t, "n1", "n2", "n3")
		w.nodes["n3:1"] = c.response
		if err := m.demote(t.Context(), w.servers[2], w.servers); err != nil || w.servers[2].Suffrage != c.want {
			t.Errorf("after the response %+v: got a %v, %v; want a %v", c.response, w.servers[2].Suffrage, err, c.want)
		}
	}
}

// leaderless is a fakeCluster that has no leader.
type leaderless struct{ *fakeCluster }

func (leaderless) Leader() (addr string, self, ok bool) { return "", false, false }

// The advice to recover discards data, so it needs recent reports from so many voters that the rest is no majority.
func TestMajorityLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			voters, lost string // n4 is a non-voter
			age          time.Duration
			want         bool
		}{
			{"n1 n2 n3", "n2 n3", lostDataTTL - 1, true},
			{"n1 n2 n3", "n2 n3", lostDataTTL, false},
			{"n1 n2 n3", "n1 n2 n4", 0, false},
			{"n1 n2", "n2", 0, true},
		} {
			w, m := newLeader(t, strings.Fields(c.voters)...)
			w.addNonVoters("n4")
			m.Replica = leaderless{w}
			for node := range strings.FieldsSeq(c.lost) {
				_ = m.handleJoin(t.Context(), joinRequest{RaftID: node + "@b", Peer: node + ":1"}) // there is no leader
			}
			time.Sleep(c.age)
			if got := m.MajorityLost(); (got.Code != "") != c.want {
				t.Errorf("%+v: got the fault %q, want one: %t", c, got.Message, c.want)
			}
		}
	})
}
