package gate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// fakeCluster implements Replica and Members, and records the order of events.
type fakeCluster struct {
	mu                sync.Mutex
	events            []string
	onCheckAllSupport func() // called while the members are queried
	// results has the errors of the next queries.
	results   []error
	applyTime time.Duration
}

func (c *fakeCluster) record(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, what)
}

func (*fakeCluster) Leads() *replica.Term      { return &replica.Term{Number: 1} }
func (*fakeCluster) Stamp() (tree.Time, error) { return 1, nil }

func (c *fakeCluster) CheckAllSupport(context.Context, int) (err error) {
	c.onCheckAllSupport()
	if len(c.results) > 0 {
		err, c.results = c.results[0], c.results[1:]
	}
	return err
}

func (c *fakeCluster) Append([]byte) func() (replica.Applied, error) {
	return func() (replica.Applied, error) {
		time.Sleep(c.applyTime)
		c.record("applied")
		return replica.Applied{Index: 1}, nil
	}
}

// A node that tries to join while the members are being queried must wait until the entry is applied,
// so that its version is checked against the new level.
func TestJoinWaitsForGatedEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{}
		g := New(Config{Replica: c, Members: c, Owner: datadir.NewOwner(t.TempDir(), datadir.Identity{}), Log: hclog.NewNullLogger(), Newest: fsm.Level})
		c.applyTime = time.Second
		var joiner sync.WaitGroup
		c.onCheckAllSupport = func() {
			joiner.Go(func() {
				g.Lock()
				defer g.Unlock()
				c.record("joined")
			})
		}
		if err := g.raise(t.Context(), fsm.Level); err != nil {
			t.Fatal(err)
		}
		joiner.Wait()
		if want := []string{"applied", "joined"}; !slices.Equal(c.events, want) {
			t.Errorf("got the events %q, want %q", c.events, want)
		}
	})
}

// A silent member prevents every raise but that to the oldest level.
func TestWhichMembersPreventARaise(t *testing.T) {
	for _, test := range []struct {
		response       error
		oldest, newest bool
	}{{nil, true, true}, {context.DeadlineExceeded, true, false}, {errors.ErrUnsupported, false, false}} {
		c := &fakeCluster{onCheckAllSupport: func() {}, results: []error{test.response, test.response}}
		g := New(Config{Replica: c, Members: c, Newest: fsm.Level})
		if err := g.RaiseToOldest(t.Context()); (err == nil) != test.oldest || (len(c.events) == 1) != test.oldest {
			t.Errorf("RaiseToOldest() after %v = %v, with %d entries; want raised = %t", test.response, err, len(c.events), test.oldest)
		}
		c.events = nil
		if err := g.raise(t.Context(), fsm.Level); (err == nil) != test.newest || (len(c.events) == 1) != test.newest {
			t.Errorf("raise() after %v = %v, with %d entries; want raised = %t", test.response, err, len(c.events), test.newest)
		}
	}
}
