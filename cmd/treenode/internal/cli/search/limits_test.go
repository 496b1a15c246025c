package search

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestWaitingTextGivesTheRealReason(t *testing.T) {
	limit := &wire.LimitExceeded{User: "ann"}
	limit.ResourceClass = "PGPU"
	limit.Limit.Limit, limit.Used = 3, 1
	for want, w := range map[string]wire.Waiting{
		"waiting while a new leader rebuilds the queue": {Cause: wire.WaitingForRoom, Incomplete: true},
		"waiting: user ann may hold 3 of PGPU and already holds 1; what is left of that is kept for claims before you; 1 before you": {
			Cause: wire.WaitingForLimit, Reason: wire.BecauseTurn, Exceeds: limit, Ahead: 1,
		},
		`waiting for the cluster: it accepts no new claims, because its memory is full. An administrator can run "treenode doctor" for advice.`: {
			Cause: "cluster", Reason: "memory_full",
		},
	} {
		if got := WaitingText(w); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
