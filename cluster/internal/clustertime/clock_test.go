package clustertime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// A node follows a correction unless the time that it received includes it.
func TestFollow(t *testing.T) {
	const minute, hour, at = tree.Time(60e6), tree.Time(3600e6), tree.Time(1 << 50)
	for _, c := range []struct {
		name           string
		applied        uint64
		received, want tree.Time
	}{
		{"received before the correction", 0, at + 8*hour, at + minute},
		{"received after it", 0, at, at + minute},
		{"replayed after a restart, when the wrong time has come", 0, at + 9*hour, at + 9*hour + minute},
		{"replayed at the very moment of the wrong time", 1, at + 8*hour, at + 8*hour + minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			var clock steadyTime
			clock.set(Reading{c.received, c.applied}, false)
			time.Sleep(time.Minute)
			if got, _, _ := clock.now(fsm.TimeSet{Index: 1, At: at, By: -8 * hour}); got != c.want {
				t.Errorf("%s: the time is %v after the correction, want %v", c.name, duration(got-at), duration(c.want-at))
			}
		})
	}
}

// replayedLog is a single voter whose log time is known once its first entry is applied.
type replayedLog struct {
	Replica
	machine *fsm.Machine
}

func (l replayedLog) View() *fsm.View { return l.machine.View() }

// The newest entry may be dated before the log's time, if the last leader stopped during a correction.
// Below the log's time, the node's own request IDs would be rejected as expired.
func TestResumeIsNotBehindTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stamp, logTime = tree.Time(1 << 50), tree.Time(1<<50 + 8*3600e6)
		machine := fsm.New(nil)
		c := New(Config{Replica: replayedLog{machine: machine}})
		c.time.set(Reading{Time: stamp}, true)
		if _, err := machine.Apply(1, fsm.EncodeResume(logTime)); err != nil {
			t.Fatal(err)
		}
		c.Resumed()
		if got, _ := c.Time(); got != logTime {
			t.Errorf("the time is %v behind the log, want 0", duration(logTime-got))
		}
	})
}
