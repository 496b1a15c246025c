package replica

import (
	"testing"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Before tree.RulesHolders, only the log records a step of the time. A node that started from a snapshot could
// not take a wrong step back, and claims would end early.
func TestShortenStartKeepsLogAfterLargeTimeStep(t *testing.T) {
	for step, want := range map[time.Duration]bool{time.Second: true, 8 * time.Hour: false} {
		withLeader(t, func(t *testing.T, leader *testServer) {
			leader.write()
			leader.commit(fsm.EncodeResume(entryTime + tree.Time(step.Microseconds())))
			leader.logged.Add(minReplayBytes)
			leader.ShortenStart(t.Context())
			if got := leader.NewestSnapshot().Index > 0; got != want {
				t.Errorf("after a step of %v: got a snapshot: %t, want %t", step, got, want)
			}
		})
	}
}
