package holds

import (
	"context"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// term is what a leader knows of the holders while it leads.
type term struct {
	ctx   context.Context //nolint:containedctx // that of the leadership: it ends with it
	clock clock
	heard map[tree.UUID]heard
	hosts map[tree.UUID]*host // by provider
	walks uint64
	// listened is whether the last look at the clock was in time.
	listened bool
}

// heard is the last sign of a holder: a renewal, or that the claim was there, or that it got
// another end.
type heard struct {
	revision uint64 // of its hold
	walk     uint64 // that has met it last
	at       time.Duration
}

func newTerm(ctx context.Context) *term {
	return &term{ctx: ctx, clock: clock{looked: time.Now()}, heard: map[tree.UUID]heard{}, hosts: map[tree.UUID]*host{}}
}

// over are claims to end: so many because their holder is silent, and so many at their time.
type over struct {
	ended         []tree.EndedHold
	silent, timed int
}

// walk looks at all claims that end, at a time of the cluster.
func (t *term) walk(v *fsm.View, at tree.Time) over {
	now, listened := t.clock.look()
	t.listened = listened
	t.walks++
	var o over
	leased := 0
	for consumer, h := range v.Tree.Holds(tree.UUID{}) {
		if h.Lease == 0 {
			if max(h.Until, v.GraceUntil(h)) < at {
				o.ended = append(o.ended, tree.EndedHold{Consumer: consumer, Revision: h.Revision})
				o.timed++
			}
			continue
		}
		leased++
		last, known := t.heard[consumer]
		if !known || last.revision != h.Revision {
			last = heard{revision: h.Revision, at: now}
		}
		last.walk = t.walks
		t.heard[consumer] = last
		// After a pause what holders have sent meanwhile is heard first.
		if listened && now > last.at+time.Duration(h.Lease)*time.Second {
			o.ended = append(o.ended, tree.EndedHold{Consumer: consumer, Revision: h.Revision})
			o.silent++
		}
	}
	if len(t.heard) > leased {
		for consumer, last := range t.heard {
			if last.walk != t.walks {
				delete(t.heard, consumer)
			}
		}
	}
	return o
}

// renew notes a sign of each holder, and returns the consumers that have no claim with a
// lease.
func (t *term) renew(s *tree.State, consumers []tree.UUID) (gone []tree.UUID) {
	now := t.clock.now()
	for _, consumer := range consumers {
		if h, _ := s.HoldOf(consumer); h.Lease != 0 {
			t.heard[consumer] = heard{revision: h.Revision, walk: t.walks, at: now}
		} else {
			gone = append(gone, consumer)
		}
	}
	return gone
}
