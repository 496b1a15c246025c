package lifecycle

import (
	"testing"
	"time"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/transport/wire"
)

const boardClass = "CUSTOM_BOARD"

// addBoard gives the machine a board that needs cleaning.
func (b *box) addBoard() {
	b.must(b.admin.CreateResourceClass(b.t.Context(), boardClass))
	b.must(b.admin.SetInventories(b.t.Context(), hostUUID, map[string]wire.Inventory{boardClass: {Total: 1, AfterUse: wire.AfterUseClean}}))
}

func onBoard(s *runArgs) { s.Request.Question.Groups[0].Resources = map[string]int64{boardClass: 1} }

func TestOnlyASuccessfulCleanerFreesItsBoard(t *testing.T) {
	for code, wantUsed := range []int64{0, 1} {
		simulate(t, func(t *testing.T, b *box) {
			b.addBoard()
			test := b.start(onBoard).awaitState(Running)
			cleaner := b.start(func(s *runArgs) { onBoard(s); s.Dirty = true }).awaitWarning("waiting for a dirty " + boardClass)
			test.exitWith(0)
			test.wantEnd(0)
			cleaner.awaitState(Running).exitWith(code)
			cleaner.wantEnd(code)
			if code != 0 {
				cleaner.awaitWarning("stays dirty, because the command has failed")
			}
			if p, err := b.admin.Provider(t.Context(), hostUUID); err != nil || p.Inventories[boardClass].Used != wantUsed {
				t.Errorf("after the exit code %d: got %+v and the error %v, want %d used", code, p.Inventories, err, wantUsed)
			}
		})
	}
}

// A cleaner on another machine would not see the job's lock.
func TestJobOnACleanedBoardStopsInOutage(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.addBoard()
		j := b.start(onBoard).awaitState(Running)
		b.store.Always(clienttest.LostRequest)
		time.Sleep(30 * time.Second)
		b.set(func() {
			if j.killed.IsZero() {
				t.Error("the command runs on after its lease, want it killed")
			}
		})
		b.store.Always(nil)
		j.wantEnd(process.CodeLost)
	})
}
