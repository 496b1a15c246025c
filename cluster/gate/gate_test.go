package gate

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// cluster is a log and its members.
type cluster struct {
	mu   sync.Mutex
	did  []string
	asks func() // called while the members are asked
}

func (c *cluster) do(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.did = append(c.did, what)
}

func (*cluster) Leads() *replica.Term                 { return &replica.Term{Number: 1} }
func (*cluster) Stopped() <-chan struct{}             { return nil }
func (*cluster) Stamp() (tree.Time, error)            { return 1, nil }
func (c *cluster) AllRead(context.Context, int) error { c.asks(); return nil }

func (c *cluster) Append([]byte) func() (replica.Applied, error) {
	return func() (replica.Applied, error) {
		c.do("applied")
		return replica.Applied{Index: 1}, nil
	}
}

// A member with an old program that asks to join while the others say that they read an entry
// is taken in after that entry, when it is seen to be too old, and not before.
func TestNobodyJoinsBeforeTheEntry(t *testing.T) {
	c := &cluster{}
	g := New(Config{Replica: c, Members: c, Owner: datadir.NewOwner(t.TempDir(), datadir.Identity{}), Log: hclog.NewNullLogger(), Newest: fsm.Level})
	var joined, begun chan struct{}
	c.asks = func() {
		go func() {
			close(begun)
			g.Lock()
			defer g.Unlock()
			c.do("joined")
			close(joined)
		}()
		<-begun
	}
	for range 1000 { // or the new one might be slow by chance
		joined, begun = make(chan struct{}), make(chan struct{})
		c.did = nil
		if _, err := g.Write(t.Context(), fsm.Level, func(at tree.Time) []byte { return fsm.EncodeLevel(at, fsm.Level) }); err != nil {
			t.Fatal(err)
		}
		<-joined
		if !slices.Equal(c.did, []string{"applied", "joined"}) {
			t.Fatalf("what happened: %v", c.did)
		}
	}
}
