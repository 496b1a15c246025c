package api

import (
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// showConsumerWithGrace is like showConsumer, and adds the grace period that a claim gets after an
// outage.
func showConsumerWithGrace(view *fsm.View, c tree.Consumer, include func(tree.Provider) bool) wire.Consumer {
	consumer := showConsumer(c, include)
	consumer.GraceUntil = graceUntil(view, c)
	return consumer
}

// showHoldWithGrace is like showHold, and adds the grace period.
func showHoldWithGrace(view *fsm.View, c tree.Consumer) wire.Hold {
	hold := showHold(c)
	hold.GraceUntil = graceUntil(view, c)
	return hold
}

func graceUntil(view *fsm.View, c tree.Consumer) *time.Time {
	h, _ := c.Hold()
	return untilOf(tree.Hold{Until: view.GraceUntil(h)})
}
