package holds

import (
	"context"
	"maps"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// term holds a leader's lease and heartbeat state for one Raft term.
type term struct {
	ctx    context.Context //nolint:containedctx // ends when leadership does
	clock  leaseClock
	leases map[tree.UUID]lease
	// asked has the recent times at which a job asked about the timed claim that it runs on.
	asked map[tree.UUID]time.Duration
	hosts map[tree.UUID]*hostState // by provider
	scans uint64
	// responsive is false if the node stalled before the last clock tick.
	responsive bool
}

// lease records when a lease last started: at a renewal, when this leader first saw the claim, or when
// its hold changed.
type lease struct {
	revision  uint64 // revision of the hold
	scan      uint64 // last scan that saw the hold
	renewedAt time.Duration
}

func newTerm(ctx context.Context) *term {
	return &term{
		ctx: ctx, clock: leaseClock{lastTick: time.Now()},
		leases: map[tree.UUID]lease{}, asked: map[tree.UUID]time.Duration{}, hosts: map[tree.UUID]*hostState{},
	}
}

// expired lists the holds to release, and counts them by cause.
type expired struct {
	holds           []tree.EndedHold
	byLease, byTime int
}

// findExpired returns the holds whose lease has run out, or whose expiry is before the cluster time at.
func (t *term) findExpired(v *fsm.View, at tree.Time) expired {
	now, responsive := t.clock.tick()
	t.responsive = responsive
	t.scans++
	var o expired
	leased := 0
	for consumer, h := range v.Tree.Holds(tree.UUID{}) {
		if h.Lease == 0 {
			if t.timedClaimIsOver(v, consumer, h, at) {
				o.holds = append(o.holds, tree.EndedHold{Consumer: consumer, Revision: h.Revision})
				o.byTime++
			}
			continue
		}
		leased++
		last, known := t.leases[consumer]
		if !known || last.revision != h.Revision {
			last = lease{revision: h.Revision, renewedAt: now}
		}
		last.scan = t.scans
		t.leases[consumer] = last
		// After a stall, skip one scan so that pending renewals are processed first.
		if responsive && now > last.renewedAt+time.Duration(h.Lease)*time.Second {
			o.holds = append(o.holds, tree.EndedHold{Consumer: consumer, Revision: h.Revision})
			o.byLease++
		} else if leasedClaimIsOver(v, consumer, h, at) {
			o.holds = append(o.holds, tree.EndedHold{Consumer: consumer, Revision: h.Revision})
			o.byTime++
		}
	}
	o.holds = append(o.holds, t.findSilentJobs(v.Tree, now)...)
	maps.DeleteFunc(t.asked, func(_ tree.UUID, asked time.Duration) bool { return now-asked > maxJobSilence })
	if len(t.leases) > leased {
		for consumer, last := range t.leases {
			if last.scan != t.scans {
				delete(t.leases, consumer)
			}
		}
	}
	return o
}

// findSilentJobs returns the released jobs that have not reported their end within a lease of their last renewal.
// They are dead or cut off.
func (t *term) findSilentJobs(s *tree.State, now time.Duration) (silent []tree.EndedHold) {
	for r := range s.Stopping() {
		for _, j := range r.Jobs {
			last, known := t.leases[j.Consumer]
			if !known {
				last.renewedAt = now
			}
			last.scan = t.scans
			t.leases[j.Consumer] = last
			if now > last.renewedAt+time.Duration(j.Lease)*time.Second {
				silent = append(silent, tree.EndedHold{Consumer: j.Consumer})
			}
		}
	}
	return silent
}

// renew restarts leases, and returns those whose consumer has no leased claim of that holder.
func (t *term) renew(v *fsm.View, leases []Lease) (gone []Lease) {
	now := t.clock.now()
	for _, l := range leases {
		consumer := l.Consumer
		if l.hasOtherHolder(v.Tree) {
			gone = append(gone, l)
			continue
		}
		h, _ := v.Tree.HoldOf(consumer)
		if h.Lease != 0 {
			t.leases[consumer] = lease{revision: h.Revision, scan: t.scans, renewedAt: now}
			continue
		}
		if h.Until != 0 {
			t.asked[consumer] = now
		}
		gone = append(gone, l)
	}
	return gone
}
