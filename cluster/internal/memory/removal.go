package memory

import (
	"cmp"
	"math"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/memlimit"
	"github.com/treenode/treenode/internal/removal"
)

// reservationTimeout ends the reservation of a removal that has not reached the log.
const reservationTimeout = 30 * time.Second

// A reservation is the memory of a removal that is admitted, but not yet applied.
type reservation struct {
	cost  int
	since time.Time
}

// AdmitRemoval returns errs.TooLarge if this node or another voter lacks the memory for a removal of the given cost,
// and errs.Busy if earlier removals must be applied first. unused reports whether a request still has no result.
func (g *Guard) AdmitRemoval(id tree.UUID, cost int, unused func(tree.UUID) bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r, isRetry := g.reservations[id]; isRetry && time.Since(r.since) < reservationTimeout {
		return nil
	}
	reserved := 0
	pending := map[tree.UUID]reservation{id: {cost, time.Now()}}
	for other, r := range g.reservations {
		if unused(other) && time.Since(r.since) < reservationTimeout {
			pending[other] = r
			reserved += r.cost
		}
	}
	followersFree := cmp.Or(int(g.followersFree.Load()), math.MaxInt)
	if reserved > 0 && reserved+cost > min(memlimit.Free(), followersFree) {
		return errs.New(errs.Busy, nil, "other removals are using the free memory")
	}
	if err := removal.Check(cost, followersFree); err != nil {
		return err
	}
	g.reservations = pending
	return nil
}
