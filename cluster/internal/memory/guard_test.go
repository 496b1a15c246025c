package memory

import (
	"context"
	"io"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

func TestRating(t *testing.T) {
	g := new(Guard)
	for _, step := range []struct {
		percent int
		want    string
	}{{0, enough}, {56, low}, {69, nearlyFull}, {70, full}, {65, full}, {64, nearlyFull}, {69, nearlyFull}} {
		g.LowPercent = func() int { return step.percent }
		if got := g.Rating(); got != step.want {
			t.Errorf("at %d%%: Rating() = %q, want %q", step.percent, got, step.want)
		}
	}
}

// silent is the rating of a follower that does not respond.
const silent = "silent"

// fakeCluster has the leader "leader", and followers that are named after their index in ratings.
type fakeCluster struct {
	ratings   []string
	successor raft.ServerID
}

func (c *fakeCluster) Servers() ([]raft.Server, error) {
	servers := []raft.Server{{ID: "leader"}, {ID: "reader", Suffrage: raft.Nonvoter}}
	for i := range c.ratings {
		servers = append(servers, raft.Server{ID: raft.ServerID(strconv.Itoa(i)), Address: raft.ServerAddress(strconv.Itoa(i))})
	}
	return servers, nil
}

func (*fakeCluster) IsSelf(s raft.Server) bool { return s.ID == "leader" }

func (c *fakeCluster) HandToAny(_ context.Context, servers []raft.Server) error {
	c.successor = servers[0].ID
	return nil
}

func (c *fakeCluster) greet(_ context.Context, addr string) (peer.Hello, error) {
	i, err := strconv.Atoi(addr)
	if err != nil || c.ratings[i] == silent {
		return peer.Hello{}, io.EOF
	}
	return peer.Hello{NodeID: addr, RaftID: addr, Memory: c.ratings[i]}, nil
}

func TestLead(t *testing.T) {
	for name, c := range map[string]struct {
		percent       int
		followers     []string
		wantFull      []string
		wantSuccessor raft.ServerID
	}{
		"one full follower":         {0, []string{full, low}, nil, ""},
		"one full, one nearly full": {0, []string{full, nearlyFull}, nil, ""},
		"two full followers":        {0, []string{full, full}, []string{"0", "1"}, ""},
		"one full, one silent":      {0, []string{full, silent}, []string{"0"}, ""},
		"two silent":                {0, []string{silent, silent}, nil, ""},
		"two voters":                {0, []string{full}, []string{"0"}, ""},
		"two full of five":          {0, []string{full, full, low, low}, nil, ""},
		"alone":                     {70, nil, []string{"leader"}, ""},
		"a small leader":            {70, []string{enough, low}, []string{"leader"}, "0"},
		"all nearly full":           {70, []string{nearlyFull, nearlyFull}, []string{"leader"}, ""},
		"a small leader, cut off":   {70, []string{silent, silent}, []string{"leader"}, ""},
		"no majority that has room": {70, []string{enough, full}, []string{"leader"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := &fakeCluster{ratings: c.followers}
				g := &Guard{Config: Config{
					Replica: cluster, NodeID: "leader", LowPercent: func() int { return c.percent }, Greet: cluster.greet, Log: hclog.NewNullLogger(),
				}}
				go g.Lead(t.Context())
				time.Sleep(transferDelay + checkInterval)
				synctest.Wait()
				if got := g.FullNodes(); !slices.Equal(got, c.wantFull) || cluster.successor != c.wantSuccessor {
					t.Errorf("got the full nodes %q and the successor %q, want %q and %q", got, cluster.successor, c.wantFull, c.wantSuccessor)
				}
			})
		})
	}
}
