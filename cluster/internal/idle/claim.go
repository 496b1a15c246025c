package idle

import (
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
)

// This file decides whether a claim is idle.

// readingSlack is added to two of the agent's intervals to give the age at which a reading is too old.
const readingSlack = 10 * time.Second

// isIdle reports whether a claim has certainly been idle for its limit, and can be stopped with its grace period. If idle is
// false, spared gives the reason, unless the claim has no limit or is being stopped anyway. outers is the result of outerJobs.
func (k *keeper) isIdle(s *tree.State, c *claim, outers map[tree.UUID]bool) (idle bool, spared string) {
	consumer, exists := s.FindConsumer(c.id)
	if !exists || s.CanceledBy(c.id) != "" {
		return false, ""
	}
	switch limit := time.Duration(consumer.IdleLimit()) * time.Second; {
	case limit == 0:
		return false, ""
	case !k.obeys(s, consumer):
		return false, sparedDisobeys
	case outers[c.id]:
		return false, sparedOuter
	case k.scanned.Sub(c.since) < limit:
		return false, sparedRestarted
	case k.idleTime(s, c) < limit:
		return false, sparedMayWork
	}
	return true, ""
}

// obeys reports whether everything that runs on a claim would show an idle notice and stop when told to. A program that
// holds a claim through the client would not.
func (k *keeper) obeys(s *tree.State, c tree.Consumer) bool {
	hold, _ := c.Hold()
	details, _ := c.Details()
	claim := jobid.Claim{Consumer: c.UUID(), Leased: hold.Lease != 0, PID: int64(details.PID)}
	switch kind := claim.Kind(); {
	case kind == jobid.Guest:
		return k.HasJob(c.UUID())
	case kind == jobid.Foreground, !claim.Leased:
		return true
	default:
		record, recorded := s.Job(tree.JobOf(c.UUID()))
		return recorded && record.Consumer == c.UUID()
	}
}

// outerJobs returns the claims of the jobs inside which other jobs run. The inner jobs may be doing work, and would be
// stopped too.
func outerJobs(s *tree.State) map[tree.UUID]bool {
	outers := map[tree.UUID]bool{}
	for link := range s.OuterRecords() {
		outers[link.Outer] = true
	}
	return outers
}

// idleTime returns how long all GPUs of a claim have been idle, according to fresh readings. The result is at most the
// time for which this leader has known the claim's hold. It is 0 if the claim has no GPU, or has a GPU that may be shared.
func (k *keeper) idleTime(s *tree.State, c *claim) (least time.Duration) {
	for i, p := range gpusOf(s, c.id) {
		inventory, _ := p.Inventory(gpu.Class)
		idle, received := k.Watched(p.UUID())
		if inventory.Capacity() > 1 || inventory.Used > 1 || time.Since(received) > 2*agentInterval(p)+readingSlack {
			return 0
		}
		if i == 0 || idle < least {
			least = idle
		}
	}
	return min(least, k.scanned.Sub(c.since))
}

// isDue reports whether each GPU of a claim has a reading from after the end of its notice.
func (k *keeper) isDue(s *tree.State, c *claim) bool {
	return c.hold.IdleStop != 0 && k.oldestReading(s, c).Sub(c.noticed) >= noticePeriod
}

// oldestReading returns the earliest arrival among the latest readings of a claim's GPUs.
func (k *keeper) oldestReading(s *tree.State, c *claim) (oldest time.Time) {
	for i, p := range gpusOf(s, c.id) {
		if _, received := k.Watched(p.UUID()); i == 0 || received.Before(oldest) {
			oldest = received
		}
	}
	return oldest
}

func gpusOf(s *tree.State, consumer tree.UUID) (gpus []tree.Provider) {
	c, _ := s.FindConsumer(consumer)
	for _, a := range c.Allocations() {
		if a.Class == gpu.Class {
			gpus = append(gpus, a.Provider)
		}
	}
	return gpus
}

// agentInterval returns the time between two heartbeats of a provider's host, or 0 if it has no agent.
func agentInterval(p tree.Provider) time.Duration {
	for ok := true; ok; p, ok = p.Parent() {
		if heartbeat, has := p.Heartbeat(); has {
			return time.Duration(heartbeat.Every) * time.Second
		}
	}
	return 0
}
