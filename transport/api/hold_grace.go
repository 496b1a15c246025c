package api

import (
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// showConsumerIn is showConsumer with the extra time that the claim has after an outage.
func showConsumerIn(view *fsm.View, c tree.Consumer, choose func(tree.Provider) bool) wire.Consumer {
	shown := showConsumer(c, choose)
	shown.GraceUntil = graceUntil(view, c)
	return shown
}

// showHoldIn is the same for showHold.
func showHoldIn(view *fsm.View, c tree.Consumer) wire.Hold {
	shown := showHold(c)
	shown.GraceUntil = graceUntil(view, c)
	return shown
}

func graceUntil(view *fsm.View, c tree.Consumer) *time.Time {
	h, _ := c.Hold()
	return untilOf(tree.Hold{Until: view.GraceUntil(h)})
}
