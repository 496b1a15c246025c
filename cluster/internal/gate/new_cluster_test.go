package gate

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/fsm"
)

// An older node that joined between the query of the members and the level's entry would halt on that entry.
func TestJoinWaitsForFirstLevelOfNewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{onCheckAllSupport: func() {}, applyTime: time.Second}
		g := New(Config{Replica: c, Members: c, Log: hclog.NewNullLogger(), Newest: fsm.Level})
		go func() {
			time.Sleep(c.applyTime / 2)
			g.Lock()
			defer g.Unlock()
			c.record("joined")
		}()
		if err := g.RaiseToOldest(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if want := []string{"applied", "joined"}; !slices.Equal(c.events, want) {
			t.Errorf("got the events %q, want %q", c.events, want)
		}
	})
}
