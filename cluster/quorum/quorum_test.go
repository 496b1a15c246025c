package quorum

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/internal/slowtest"
)

// fakeCluster lists the term that each server reports; 0 means no response. The
// first server is the leader, in term 2.
type fakeCluster []uint64

var leaderTerm = &replica.Term{Number: 2}

func (fakeCluster) Leads() *replica.Term                 { return leaderTerm }
func (fakeCluster) Leader() (addr string, self, ok bool) { return "0", true, true }
func (fakeCluster) LeaderChanged() <-chan struct{}       { return nil }
func (fakeCluster) State() raft.RaftState                { return raft.Leader }
func (fakeCluster) CurrentTerm() uint64                  { return leaderTerm.Number }
func (fakeCluster) CommitIndex() uint64                  { return 7 }
func (fakeCluster) IsSelf(s raft.Server) bool            { return s.ID == "0" }
func (fakeCluster) Usable() error                        { return nil }

func (v fakeCluster) Servers() (servers []raft.Server, _ error) {
	for i := range v {
		servers = append(servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i)), Address: raft.ServerAddress(fmt.Sprint(i))})
	}
	return servers, nil
}

func (v fakeCluster) Call(ctx context.Context, addr string, _ peer.Verb, _ []byte) ([]byte, error) {
	if term := v[addr[0]-'0']; term != 0 {
		return EncodeIndex(term), nil
	}
	<-ctx.Done()
	return nil, errors.New("silent")
}

func (fakeCluster) UntilReplaced(ctx context.Context, _ string) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

// A leader returns its commit index only while a majority follows it.
func TestIndexNeedsAMajority(t *testing.T) {
	slowtest.Skip(t)
	for _, c := range []struct {
		terms                      fakeCluster
		majority, majorityWithout1 bool // whether there is a majority, and one without server 1
	}{
		{fakeCluster{2}, true, true},
		{fakeCluster{2, 2}, true, false},
		{fakeCluster{2, 0}, false, false},
		{fakeCluster{2, 2, 0}, true, false},
		{fakeCluster{2, 1, 3}, true, false},
		{fakeCluster{2, 3, 3}, false, false},
		{fakeCluster{2, 0, 2}, true, true},
		{fakeCluster{2, 0, 0}, false, false},
		{fakeCluster{2, 2, 0, 2, 0}, true, false},
		{fakeCluster{2, 0, 2, 2, 0}, true, true},
	} {
		t.Run(fmt.Sprint([]uint64(c.terms)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New(c.terms, c.terms)
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				if index, err := q.Index(ctx); (err == nil) != c.majority || err == nil && index != 7 {
					t.Errorf("index %d, %v", index, err)
				}
				ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				servers, _ := c.terms.Servers()
				if err := q.Without(ctx, leaderTerm, servers, "1"); (err == nil) != c.majorityWithout1 {
					t.Errorf("without server 1: %v", err)
				}
				time.Sleep(time.Hour) // virtual; shared rounds outlive their callers until they time out
			})
		})
	}
}
