package audit

import (
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

func TestHistoryOfIdleTimedClaim(t *testing.T) {
	id := tree.UUID{0xab, 0xcd, 0xef, 0x01, 7}
	level := fsm.EncodeLevel(1e15, fsm.LevelRecords, [16]byte{1})
	txns := [][]tree.Op{{
		hosts(1, "host"),
		tree.SetUserLimit{User: tree.EveryUser, Class: tree.IdleClass, Amount: 3600},
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: id, Project: "ml", User: "ann", Allocations: []tree.AllocationOf{
			{Provider: tree.ByName("host000"), Class: "VCPU", Amount: 1},
		}}}},
		tree.SetName{Of: tree.OfConsumer, UUID: id, Name: "notebook"},
		tree.SetHold{Consumer: id, For: 1e10},
	}}
	hold, _ := writeAuditAtLevel(t, t.TempDir(), level, txns).HoldOf(id)
	dir := t.TempDir()
	writeAuditAtLevel(t, dir, level, append(txns,
		[]tree.Op{tree.GiveIdleNotice{Consumer: id, Revision: hold.Revision}},
		[]tree.Op{tree.StopIdle{Consumer: id, Revision: hold.Revision}},
		[]tree.Op{tree.StopIdle{Consumer: id, Revision: hold.Revision, Release: true}}))
	buildFullIndexes(t, dir)
	const want = "gap 5 released," + idleReason + " 4 stop_idle 3 give_idle_notice 2 claimed"
	for _, name := range []string{id.String(), "notebook", "abcdef01", "consumer:ABCDEF01"} {
		if got := historySummary(t, dir, HistoryQuery{Names: []string{name}, Gone: true, Limit: 10}); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
