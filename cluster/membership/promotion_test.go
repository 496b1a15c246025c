package membership

import (
	"context"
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

func (l *committedLog) Greet(ctx context.Context, addr string) (peer.Hello, error) {
	return l.GreetNode(ctx, addr, "")
}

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
