package fsm

import (
	"bytes"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// markQueue applies an entry without commands, and returns the view after it.
func (j *testLog) markQueue(entry []byte) *View {
	j.t.Helper()
	j.index++
	if _, err := j.m.Apply(j.index, entry); err != nil {
		j.t.Fatal(err)
	}
	return j.m.View()
}

func TestQueueMark(t *testing.T) {
	j := newTestLog(t, nil)
	j.level(Level)
	j.seedState()
	before := j.m.View()
	equal(t, "empty in a new cluster", before.QueueEmpty(), true)
	used := j.markQueue(EncodeQueueUsed())
	equal(t, "empty after a use", used.QueueEmpty(), false)
	equal(t, "empty after a report from before the use", j.markQueue(EncodeQueueEmpty(before.Index)).QueueEmpty(), false)
	if err := j.m.Restore(bytes.NewReader(snapshot(t, j.m.View())), tree.RunInline); err != nil {
		t.Fatal(err)
	}
	equal(t, "empty after a snapshot and that report", j.markQueue(EncodeQueueEmpty(before.Index)).QueueEmpty(), false)
	empty := j.markQueue(EncodeQueueEmpty(used.Index))
	equal(t, "empty after a current report", empty.QueueEmpty(), true)
	equal(t, "the log's time", empty.LogTime(), before.LogTime())
	equal(t, "the digest", used.Digest(), empty.Digest())

	raised, err := empty.Raised(Raise{Index: 1})
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "empty after a restore", raised.QueueEmpty(), false)
	equal(t, "empty after a restart of all nodes", j.markQueue(EncodeResume(j.at)).QueueEmpty(), false)
	equal(t, "empty after a report from before the restart", j.markQueue(EncodeQueueEmpty(empty.Index)).QueueEmpty(), false)
}

func TestClaimsMayWaitAfterAnUpgrade(t *testing.T) {
	j := newTestLog(t, nil)
	j.level(LevelIDs)
	j.seedState()
	equal(t, "empty at the older level", j.m.View().QueueEmpty(), false)
	j.level(LevelSpaces)
	equal(t, "empty after the raise", j.m.View().QueueEmpty(), false)
}
