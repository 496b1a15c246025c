package scheduler

import (
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// A submitted job that could not start on a machine avoids it, and must not keep its GPUs from others.
func TestRefusedClaimIsNotKeptOnAnAvoidedMachine(t *testing.T) {
	f := newFarm(t, 1, 1)
	e := f.join("submitted", 1, func(c *testClaim) { c.choice.Request.Avoid = []tree.UUID{num(1)} })
	e.Refused = Refused{Consumer: num(99), Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(num(10_010)), Class: gpu, Amount: 1}}}
	e.RefusedUntil = f.at + tree.Time(time.Minute.Microseconds())
	f.join("next", 1)
	f.want("served", f.serve(), "next")
}
