package session

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

func TestUndoOfAReleaseThatIncludesAJobFromBeforeAnOutage(t *testing.T) {
	var s Session
	s.Client = new(client.Client)
	commands := s.undoReleases(t.Context(), []wire.Change{
		{Kind: "consumer", Consumer: "job", Field: "lease_seconds", Before: "30"},
		{Kind: "unclaimed", Consumer: "job", Field: "last_seen", After: "2026-01-01T00:00:00Z"},
		{Kind: "consumer", Consumer: "job", Field: "user", Before: "ann"},
		{Kind: "allocation", Consumer: "job", Name: "gpu0", Class: "PGPU", Before: "1"},
		{Kind: "consumer", Consumer: "notebook", Field: "user", Before: "ann"},
		{Kind: "allocation", Consumer: "notebook", Name: "gpu1", Class: "PGPU", Before: "1"},
	})
	if len(commands) != 1 || !strings.Contains(commands[0], "notebook") {
		t.Errorf("the commands are %q, want one that restores the notebook", commands)
	}
}
