package session

import (
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// idleReleaseAge limits how far back idleReleaseHint searches, and idleReleaseRecords how many records it reads.
	idleReleaseAge     = 7 * 24 * time.Hour
	idleReleaseRecords = 5
)

// idleReleaseHint explains that the command has failed because the idle limit has released its claim. It returns "" if
// the history shows another end, or can't be read. A timed claim may have had no job that could tell its owner.
func (s *Session) idleReleaseHint(e *client.WireError) string {
	reason, _ := e.Why()
	mayBeGone := e.Code == wire.CodeConsumerNotFound || e.Code == wire.CodeForbidden || reason == wire.ReasonNotUUID
	ref := s.claimArgument()
	if !mayBeGone || ref == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), lookup.Timeout)
	defer cancel()
	history, _ := s.HistoryPage(ctx, "consumer:"+ref, s.Now().Add(-idleReleaseAge), idleReleaseRecords, "")
	i := slices.IndexFunc(history.Records, func(r wire.AuditRecord) bool { return len(r.Changes) > 0 })
	if i < 0 || !slices.Contains(history.Records[i].Ops, tree.StopIdle{}.Kind()) {
		return ""
	}
	return "The idle limit released this claim at " + render.Clock(history.Records[i].Time, s.Now()) + ": its GPUs did no work while another job was waiting."
}

// claimArgument returns the name, ID or UUID of the one existing claim that the command is about, or "".
func (s *Session) claimArgument() string {
	flags := s.Cmd.Flags()
	if flag := flags.Lookup("claim"); flag != nil {
		return flag.Value.String()
	}
	if s.Cmd.HasParent() && s.Cmd.Parent().Name() == "claim" && flags.NArg() == 1 {
		return flags.Arg(0)
	}
	return ""
}
