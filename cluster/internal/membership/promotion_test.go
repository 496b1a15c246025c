package membership

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/internal/replacement"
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
		"without clearance":         func(h *peer.Hello) { h.NeedsClearance = true },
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

// A replaced member is removed after RemoveAfter of uninterrupted absence, counted over all leaders.
func TestReplacedMemberIsRemovedAfterItsAbsence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			state       replacement.State
			removeAfter time.Duration
			hours       string // - is absent, h is a response to Hello, r is one to Raft, and L is a new leader
			wantRemoved bool
		}{
			"long enough":      {replacement.Replaced, 3 * time.Hour, "---", true},
			"too short":        {replacement.Replaced, 3 * time.Hour, "--", false},
			"two leaders":      {replacement.Replaced, 3 * time.Hour, "--L-", true},
			"seen with Hello":  {replacement.Replaced, 3 * time.Hour, "--h--", false},
			"seen by Raft":     {replacement.Replaced, 3 * time.Hour, "--r--", false},
			"removal disabled": {replacement.Replaced, 0, "---", false},
			"no successor":     {replacement.Demoted, 3 * time.Hour, "---", false},
		} {
			w, m := newLeader(t, "n1", "n2", "n3")
			w.addNonVoters("n4")
			hello, member, contact := w.nodes["n4:1"], w.servers[3], time.Now()
			m.Level, m.RemoveAfter = fsm.Level, c.removeAfter
			m.LastContact = func(raft.ServerID) (time.Time, bool) { return contact, true }
			if err := m.storeRecord(member.ID, replacement.Record{State: c.state, Successor: "n3@a"}); err != nil {
				t.Fatal(err)
			}
			var p promoter
			for _, hour := range "L" + c.hours {
				time.Sleep(time.Hour)
				delete(w.nodes, "n4:1")
				switch hour {
				case 'L':
					p = newPromoter(m)
				case 'h':
					w.nodes["n4:1"] = hello
				case 'r':
					contact = time.Now()
				}
				observed, err := m.replacements()
				if err := errors.Join(err, p.countAbsence(t.Context(), observed, member)); err != nil {
					t.Fatal(err)
				}
			}
			if got := !slices.Contains(w.servers, member); got != c.wantRemoved {
				t.Errorf("%s: removed = %t, want %t", name, got, c.wantRemoved)
			}
		}
	})
}

// A voter is lost only if it responds neither to Raft nor to a query. The longest silence comes first.
func TestLostVotersAreConfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, m := newLeader(t, "n1", "n2", "n3")
		w.addNonVoters("n4", "n5")
		silence := map[raft.ServerID]time.Duration{"n1@a": time.Hour, "n2@a": time.Hour, "n3@a": demoteAfter, "n4@a": time.Minute, "n5@a": demoteAfter - 1}
		m.LastContact = func(id raft.ServerID) (time.Time, bool) { return time.Now().Add(-silence[id]), true }
		c, err := newPromoter(m).observeConfirmed(map[raft.ServerID]string{"n3@a": "silent"})
		if want := []raft.ServerID{"n4@a", "n3@a"}; err != nil || !slices.Equal(c.Lost, want) {
			t.Errorf("got the lost members %v, %v; want %v", c.Lost, err, want)
		}
		if want := []raft.ServerID{"n1@a", "n5@a"}; !slices.Equal(c.Present, want) {
			t.Errorf("got the present members %v, want %v", c.Present, want)
		}
	})
}
