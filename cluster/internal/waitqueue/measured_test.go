package waitqueue

import (
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/fsm/tree"
)

// No heartbeat follows "treenode agent --once", so its reading is the only one.
func TestSinglePassOfAgentEndsRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 1)
		ann.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: tree.UUID{2}}}})
		holder.release()
		ann.want(true, "after the release")
		if err := ann.queue.Measured(t.Context(), []tree.UUID{ann.refuse()}); err != nil {
			t.Fatal(err)
		}
		if withheld, err := ann.queue.Withheld(t.Context()); err != nil || len(withheld) != 0 {
			t.Errorf("got the withheld devices %v, %v; want none", withheld, err)
		}
	})
}
