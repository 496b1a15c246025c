package membership

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// committedLog is a fakeCluster whose log is committed up to its last entry.
type committedLog struct {
	*fakeCluster
	last uint64
}

func (l *committedLog) LastIndex() uint64   { return l.last }
func (l *committedLog) CommitIndex() uint64 { return l.last }

// A new member is promoted only once it has the entry that added it, although it may lack later ones.
func TestPromotionWaitsForJoinEntry(t *testing.T) {
	t.Parallel()
	const joinIndex = 100
	w, m := newLeader(t, "n1", "n2")
	w.servers[1].Suffrage = raft.Nonvoter
	log := &committedLog{w, joinIndex}
	m.Replica, m.Roster = log, log
	p := newPromoter(m)
	for _, c := range []struct {
		last uint64
		want raft.ServerSuffrage
	}{{joinIndex - 1, raft.Nonvoter}, {joinIndex, raft.Voter}} {
		w.nodes["n2:1"] = peer.Hello{RaftID: "n2@a", Level: fsm.Level, Last: c.last, Applied: c.last}
		if err := p.promote(t.Context(), w.servers[1]); err != nil {
			t.Fatal(err)
		}
		if got := w.servers[1].Suffrage; got != c.want {
			t.Fatalf("a member whose log ends at %d is a %v, want a %v", c.last, got, c.want)
		}
		log.last += 10
	}
}

// A voter that cannot vote or store entries raises the majority without adding to it.
func TestOnlyFitMemberIsPromoted(t *testing.T) {
	t.Parallel()
	const last = 1000
	for name, change := range map[string]func(*peer.Hello){
		"fit":                       func(*peer.Hello) {},
		"another server responds":   func(h *peer.Hello) { h.RaftID = "n2@b" },
		"configured as a non-voter": func(h *peer.Hello) { h.NonVoter = true },
		"without clearance":         func(h *peer.Hello) { h.Unseated = true },
		"far behind":                func(h *peer.Hello) { h.Applied = last - maxPromotionLag - 1 },
		"unable to read the log":    func(h *peer.Hello) { h.Level, h.Applied = fsm.Level-1, last-1 },
	} {
		w, m := newLeader(t, "n1", "n2")
		w.servers[1].Suffrage = raft.Nonvoter
		m.Replica = &committedLog{w, last}
		w.nodes["n2:1"] = peer.Hello{RaftID: "n2@a", Level: fsm.Level, Last: last, Applied: last}
		w.change("n2:1", change)
		err := newPromoter(m).promote(t.Context(), w.servers[1])
		if got, want := w.servers[1].Suffrage == raft.Voter, name == "fit"; err != nil || got != want {
			t.Errorf("%s: promoted = %t, %v; want %t", name, got, err, want)
		}
	}
}

// A promotion that was decided before a removal must not add the server again.
func TestRemovedMemberIsNotPromoted(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1")
	m.Replica = &committedLog{w, 1}
	w.change("n2:1", func(h *peer.Hello) { h.Last, h.Applied = 1, 1 })
	err := newPromoter(m).promote(t.Context(), raft.Server{ID: "n2@a", Address: "n2:1", Suffrage: raft.Nonvoter})
	if err != nil || len(w.servers) != 1 {
		t.Errorf("got the members %v, %v; want only n1", w.servers, err)
	}
}
