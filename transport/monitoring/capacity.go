package monitoring

import (
	"sync"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/internal/status"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxClasses limits the resource classes that get their own series. The
	// earliest created get them, standard classes first, so a class keeps its
	// series for as long as it exists. The rest are summed as "other".
	maxClasses = 64
	labelOther = "other"
	// The time between two walks over all providers is at least
	// minCapacityInterval, and at least capacityCooldownFactor times the duration
	// of the last walk.
	minCapacityInterval    = 15 * time.Second
	capacityCooldownFactor = 100
	// capacityWait is how long a scrape waits for a walk in progress. That is
	// enough for a small state.
	capacityWait = 100 * time.Millisecond
)

// classSum holds the totals of one resource class over all providers.
type classSum struct {
	class                    string
	capacity, used, reserved float64
}

// classSums caches the sums, and recomputes them in the background. Only the now
// field must be set.
type classSums struct {
	now func() time.Time

	mu       sync.Mutex
	sums     []classSum
	things   []wire.ThingCount
	revision uint64
	asOf     time.Time     // when the sums last matched the state; zero before the first walk
	took     time.Duration // of the last walk
	walking  chan struct{} // closed when the current walk ends; nil if there is none
}

// get returns the sums and their age, or false if there are none yet. It starts a
// new walk if the state has changed and the last walk was long enough ago.
func (c *classSums) get(s *tree.State) ([]classSum, time.Duration, bool) {
	c.mu.Lock()
	now := c.now()
	switch {
	case !c.asOf.IsZero() && c.revision == s.Revision():
		c.asOf = now
	case c.walking == nil && (c.asOf.IsZero() || now.Sub(c.asOf) >= max(minCapacityInterval, capacityCooldownFactor*c.took)):
		c.walking = make(chan struct{})
		go c.recompute(s, now)
	}
	walking := c.walking
	c.mu.Unlock()
	if walking != nil {
		wait := time.NewTimer(capacityWait)
		defer wait.Stop()
		select {
		case <-walking:
		case <-wait.C:
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sums, max(0, c.now().Sub(c.asOf)), !c.asOf.IsZero()
}

// lastThings returns the counts of things from the last walk.
func (c *classSums) lastThings() []wire.ThingCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.things
}

func (c *classSums) recompute(s *tree.State, asOf time.Time) {
	start := time.Now()
	sums, things := sumClasses(s), status.Things(s)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sums, c.things = sums, things
	c.revision = s.Revision()
	c.asOf = asOf
	c.took = time.Since(start)
	close(c.walking)
	c.walking = nil
}

// sumClasses sums the inventories of all providers by resource class.
func sumClasses(s *tree.State) []classSum {
	byNumber := map[uint32]*classSum{}
	for p := range s.ProviderRecords() {
		for _, inv := range p.Inventories {
			sum := byNumber[inv.Class]
			if sum == nil {
				sum = &classSum{}
				byNumber[inv.Class] = sum
			}
			sum.capacity += float64(inv.Capacity())
			sum.used += float64(inv.Used)
			sum.reserved += float64(inv.Reserved)
		}
	}
	var sums []classSum
	other := classSum{class: labelOther}
	for class := range s.ClassRecords() { // in order of creation
		sum := byNumber[class.Number]
		switch {
		case sum == nil:
		case len(sums) < maxClasses:
			sum.class = class.Name
			sums = append(sums, *sum)
		default:
			other.capacity += sum.capacity
			other.used += sum.used
			other.reserved += sum.reserved
		}
	}
	if len(byNumber) > len(sums) {
		sums = append(sums, other)
	}
	return sums
}
