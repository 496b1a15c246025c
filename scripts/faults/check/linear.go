package check

import (
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// secondOpinionTimeout limits porcupine's own search after findWitness has shown that no order exists.
const secondOpinionTimeout = time.Second

// owners maps each revision to the acknowledged write that created it.
type owners struct {
	first uint64 // the first revision after the initial state
	last  uint64 // the highest revision in any response
	// of[i] is the write that created revision first+i, or nil if unknown.
	writes []*Op
	// duplicates are pairs of writes that report the same revision.
	duplicates [][2]*Op
}

func ownersOf(h *History) *owners {
	w := &owners{first: h.Initial.Revision + 1, last: h.Initial.Revision}
	for _, o := range h.Ops {
		w.last = max(w.last, o.Revision)
	}
	w.writes = make([]*Op, w.last+1-w.first)
	for _, o := range h.Ops {
		if o.Kind.Reads() || o.Outcome != OK || o.Revision < w.first {
			continue
		}
		if existing := w.writes[o.Revision-w.first]; existing != nil {
			w.duplicates = append(w.duplicates, [2]*Op{existing, o})
			continue
		}
		w.writes[o.Revision-w.first] = o
	}
	return w
}

// unowned reports whether no acknowledged write created the revision.
func (w *owners) unowned(revision uint64) bool {
	return revision >= w.first && revision <= w.last && w.writes[revision-w.first] == nil
}

// gaps counts the unowned revisions.
func (w *owners) gaps() (n int) {
	for _, o := range w.writes {
		if o == nil {
			n++
		}
	}
	return n
}

// earliest returns the earliest time at which each revision can have existed: the latest call among the
// writes up to it.
func (w *owners) earliest() []int64 {
	at, all := int64(0), make([]int64, len(w.writes)+1)
	for i, o := range w.writes {
		if o != nil {
			at = max(at, o.Call)
		}
		all[i+1] = at
	}
	return all
}

// linearizable searches for a witness order and has porcupine verify it.
func linearizable(h *History, w *owners, timeout time.Duration) (porcupine.CheckResult, string) {
	found, why := findWitness(h, w, time.Now().Add(timeout))
	switch {
	case found != nil:
		result := porcupine.CheckOperationsTimeout(modelOf(h, w, found), operationsOf(h, w), timeout)
		if result == porcupine.Illegal {
			return result, "porcupine rejects the order that was found"
		}
		return result, ""
	case why == "":
		return porcupine.Unknown, ""
	}
	// The absence of a witness is already proof. Run porcupine briefly as a cross-check: if it finds an
	// order, the search has a bug.
	if porcupine.CheckOperationsTimeout(modelOf(h, w, nil), operationsOf(h, w), min(timeout, secondOpinionTimeout)) == porcupine.Ok {
		return porcupine.Illegal, "porcupine finds an order, but the search reported: " + why
	}
	return porcupine.Illegal, "no order explains the history. The longest one reaches " + why
}

// operationsOf converts the history for porcupine.
func operationsOf(h *History, w *owners) []porcupine.Operation {
	earliest := w.earliest()
	operations := make([]porcupine.Operation, len(h.Ops))
	for i, o := range h.Ops {
		call, end := o.Call, o.Return
		switch {
		case o.Outcome == Unknown:
			end = math.MaxInt64
		case o.Level == Session, o.Level == Stale:
			// Such a read may return a state from before its call, so it may be placed as early as that
			// state, but never after its return.
			call = 0
			if o.Revision >= w.first-1 && o.Revision <= w.last {
				call = min(o.Call, earliest[o.Revision+1-w.first])
			}
		}
		operations[i] = porcupine.Operation{ClientId: o.Client, Input: o, Call: call, Return: end}
	}
	return operations
}

// modelState is a state, plus how many of the operations that must happen at its revision have been
// ordered so far. The revision may advance only after all of them. Otherwise porcupine would notice a
// premature advance only at a read's return, and backtrack a long way.
type modelState struct {
	state   *State
	ordered int
}

// modelOf returns the porcupine model of the store. With a witness, each operation fits exactly one
// position.
func modelOf(h *History, w *owners, found *witness) porcupine.Model {
	bound := func(o *Op) (uint64, bool) { // the only revision that a no-op fits
		switch {
		case o.Outcome == Unknown:
			return 0, false
		case floating(o):
			if found == nil {
				return 0, false
			}
			return found.at[o], true
		}
		return o.Revision, o.Kind.Reads()
	}
	opsAtRevision := map[uint64]int{}
	for _, o := range h.Ops {
		if r, ok := bound(o); ok {
			opsAtRevision[r]++
		}
	}
	return porcupine.Model{
		Init: func() any { return modelState{state: &h.Initial} },
		Step: func(previous, input, _ any) (bool, any) {
			m, o := previous.(modelState), input.(*Op) //nolint:errcheck // this model makes no others
			if !mayStep(m.state, o, w, found) {
				return false, m
			}
			next := *m.state
			switch ok := step(&next, o, w, found); {
			case !ok, next.Revision != m.state.Revision && m.ordered != opsAtRevision[m.state.Revision]:
				return false, m
			case next.Revision != m.state.Revision:
				return true, modelState{state: &next}
			}
			if _, ok := bound(o); ok {
				m.ordered++
			}
			return true, m
		},
		Equal: func(a, b any) bool {
			x, y := a.(modelState), b.(modelState) //nolint:errcheck // this model makes no others
			return x.ordered == y.ordered && *x.state == *y.state
		},
		Hash: func(s any) uint64 { return s.(modelState).state.Revision }, //nolint:errcheck // this model makes no others
	}
}

// mayStep is a cheap pre-check for step: it returns false if o's revision does not fit the state. That
// rules out most attempts.
func mayStep(s *State, o *Op, w *owners, found *witness) bool {
	switch {
	case found != nil && floating(o):
		return s.Revision == found.at[o]
	case found != nil && o.Outcome == Unknown:
		if revision, ok := found.created[o]; ok {
			return s.Revision+1 == revision
		}
		return s.Revision >= w.last
	case floating(o):
		return true
	case o.Outcome == Unknown:
		return s.Revision >= w.last || w.unowned(s.Revision+1)
	case o.Kind.Reads():
		return o.Revision == s.Revision
	default:
		return o.Revision == s.Revision+1
	}
}

// step reports whether o is valid in state s, and applies it.
func step(s *State, o *Op, w *owners, found *witness) bool {
	switch {
	case o.Kind.Reads():
		return s.Explains(o)
	case o.Outcome == Rejected:
		return s.explainsRejection(o)
	case o.Outcome == OK:
		return o.Revision == s.Revision+1 && s.ApplyIf(o.Kind, &o.Args, func(s *State) bool { return s.hasGenerations(o.Reported) })
	case s.Revision >= w.last:
		// No later state was observed, so the operation can be treated as if it never happened. So can
		// one that was rejected.
		return true
	default:
		return w.unowned(s.Revision+1) && s.ApplyIf(o.Kind, &o.Args, func(next *State) bool {
			return found == nil || *next == found.states[next.Revision+1-w.first]
		})
	}
}
