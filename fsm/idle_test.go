package fsm

import (
	"bytes"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// Older members know the operation and the record of a user's limit, but not tree.IdleClass.
func TestIdleLimitNeedsLevelRecords(t *testing.T) {
	txn := tree.Txn{Ops: []tree.Op{tree.SetUserLimit{User: "ann", Class: tree.IdleClass, Amount: 900}}}
	if got := (&Command{Txn: txn}).Level(); got != LevelRecords {
		t.Errorf("the command has the level %d, want %d", got, LevelRecords)
	}
	s, _, err := tree.New().WithRules(tree.RulesStoppingJobs).Apply(start, txn, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := (&View{Tree: s.WithRules(tree.RulesHolders)}).Level(); got != LevelRecords {
		t.Errorf("an archive has the level %d, want %d", got, LevelRecords)
	}
}

func TestSnapshotKeepsIdleNoticeAndStop(t *testing.T) {
	j := newTestLog(t, nil)
	j.seedState()
	view := *j.m.View()
	view.Tree = view.Tree.WithRules(tree.RulesStoppingJobs)
	hold, _ := view.Tree.HoldOf(uuid(102))
	claim, _ := view.Tree.FindConsumer(uuid(102))
	for _, op := range []tree.Op{
		tree.SetUserLimit{User: claim.User(), Class: tree.IdleClass, Amount: 900},
		tree.GiveIdleNotice{Consumer: uuid(102), Revision: hold.Revision},
		tree.StopIdle{Consumer: uuid(102), Revision: hold.Revision},
	} {
		var err error
		var snapshot bytes.Buffer
		if view.Tree, _, err = view.Tree.Apply(start, tree.Txn{Ops: []tree.Op{op}}, nil); err != nil {
			t.Fatal(err)
		}
		if err := view.WriteSnapshot(&snapshot); err != nil {
			t.Fatal(err)
		}
		back, err := ReadSnapshot(&snapshot, tree.RunInline)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := back.Tree.HoldOf(uuid(102))
		noticed, stopped := got.IdleStop != 0, back.Tree.IdleReason(uuid(102)) != ""
		if noticed != (op.Kind() == "give_idle_notice") || stopped != (op.Kind() == "stop_idle") || back.Digest() != view.Digest() {
			t.Errorf("after %s: got a notice: %t, a stop: %t, and the digest %x; want %x", op.Kind(), noticed, stopped, back.Digest(), view.Digest())
		}
	}
}
