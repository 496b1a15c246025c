package replica

import (
	"errors"
	"fmt"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/raftfix"
	"github.com/treenode/treenode/fsm"
)

// Callers retry on another node if this one will recover by itself. Only a node
// that stays down for a violated invariant reports that it has halted.
func TestCodeOfFailure(t *testing.T) {
	for cause, want := range map[error]errs.Code{
		&datadir.DamageError{Path: "raft-wal", Reason: "flipped"}:                                         errs.NotReady,
		errors.New("the disk is full"):                                                                    errs.NotReady,
		fmt.Errorf("applying: %w", &fsm.Halt{}):                                                           errs.Halted,
		errors.Join(raftfix.ErrNoStart, &datadir.DamageError{Path: "node.json", Reason: "it is missing"}): errs.NotReady,
	} {
		if got := codeOfFailure(cause); got != want {
			t.Errorf("%v: %s, want %s", cause, got, want)
		}
	}
}
