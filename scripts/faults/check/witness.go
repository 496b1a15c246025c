package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// witness fixes the positions that the revisions in the responses leave open. With it, porcupine has no
// choices to make, so its running time does not grow with the number of unknown outcomes.
type witness struct {
	// created maps an operation of unknown outcome to the revision it created. The others had no
	// observed effect.
	created map[*Op]uint64
	// at maps each operation whose response has no revision to the revision at which it took place.
	at map[*Op]uint64
	// states holds the state at each revision, from the initial one. The order alone does not determine
	// them, because a write of unknown outcome may recreate something whose deletion was forgotten.
	states []State
}

// witnessSearch searches for a witness. It is complete: it applies only constraints that every valid
// order satisfies, so if it finds no witness, none exists.
type witnessSearch struct {
	h        *History
	w        *owners
	deadline time.Time
	timedOut bool

	unknown     []*Op
	floatingOps []*Op // sorted by call time
	reads       map[uint64][]*Op
	known       timeline
	earliest    []int64 // see owners.earliest

	found witness

	deepest uint64
	why     string
}

// floating reports whether o's response has no revision, so that only its timing constrains its
// position.
func floating(o *Op) bool {
	consumerRead := o.Kind == ReadConsumer && o.Outcome == OK
	return o.Outcome == Rejected || consumerRead
}

// findWitness returns a witness or the reason why none exists. On timeout it returns neither.
func findWitness(h *History, w *owners, deadline time.Time) (*witness, string) {
	f := &witnessSearch{
		h: h, w: w, deadline: deadline, reads: map[uint64][]*Op{}, known: timelineOf(h.Ops), earliest: w.earliest(),
		found: witness{created: map[*Op]uint64{}, at: map[*Op]uint64{}, states: make([]State, len(w.writes)+1)},
	}
	for _, o := range h.Ops {
		switch {
		case o.Outcome == Unknown:
			f.unknown = append(f.unknown, o)
		case floating(o):
			f.floatingOps = append(f.floatingOps, o)
		case o.Kind.Reads():
			f.reads[o.Revision] = append(f.reads[o.Revision], o)
		}
	}
	slices.SortFunc(f.floatingOps, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
	f.found.states[0] = h.Initial
	switch {
	case !f.matches(&f.found.states[0]):
	case f.explainFrom(w.first):
		return &f.found, ""
	}
	if f.timedOut {
		return nil, ""
	}
	return nil, f.why
}

// explainFrom explains the revisions from r on, given the earlier states.
func (f *witnessSearch) explainFrom(r uint64) bool {
	for ; r <= f.w.last; r++ {
		owner := f.w.writes[r-f.w.first]
		if owner == nil {
			return f.guess(r)
		}
		s := f.found.states[r-f.w.first]
		if before := s; before.Apply(owner.Kind, &owner.Args) != "" {
			f.fail(r, "it should have been rejected as %s:\n  %s", s.Apply(owner.Kind, &owner.Args), owner)
			return false
		}
		if !s.ApplyIf(owner.Kind, &owner.Args, func(s *State) bool { return s.hasGenerations(owner.Reported) }) {
			f.fail(r, "unexpected generations %+v in the response to\n  %s\nwhich leads to %s", owner.Reported, owner, s.String())
			return false
		}
		if !f.matches(&s) {
			return false
		}
		f.found.states[r+1-f.w.first] = s
	}
	return f.placeFloating()
}

// guess tries each operation of unknown outcome as the creator of revision r.
func (f *witnessSearch) guess(r uint64) bool {
	if time.Now().After(f.deadline) {
		f.timedOut = true
		return false
	}
	candidates := slices.DeleteFunc(slices.Clone(f.unknown), func(o *Op) bool {
		_, used := f.found.created[o]
		return used || f.known.before(o.Call) >= r
	})
	// Try first those whose client was still waiting, or called soon afterwards.
	at := f.earliest[r-f.w.first]
	slices.SortStableFunc(candidates, func(a, b *Op) int {
		return cmp.Compare(distance(a, at), distance(b, at))
	})
	for _, o := range candidates {
		s := f.found.states[r-f.w.first]
		f.found.created[o] = r
		if s.ApplyIf(o.Kind, &o.Args, f.explainAfter) {
			return true
		}
		delete(f.found.created, o)
		if f.timedOut {
			return false
		}
	}
	f.fail(r, "no acknowledged change made this revision, and none of the %d of unknown outcome explains it. Before it: %s", len(candidates), f.found.states[r-f.w.first].String())
	return false
}

// explainAfter takes s as the state at its revision, and explains the later revisions.
func (f *witnessSearch) explainAfter(s *State) bool {
	if !f.matches(s) || f.isAheadOfReads(s) {
		return false
	}
	f.found.states[s.Revision+1-f.w.first] = *s
	return f.explainFrom(s.Revision + 1)
}

// isAheadOfReads reports whether s has a greater generation than the next read of all providers. Generations
// never decrease if the store remembers deletions, so such a guess is wrong, whatever follows it.
func (f *witnessSearch) isAheadOfReads(s *State) bool {
	for r := s.Revision + 1; s.RemembersDeletions && r <= f.w.last; r++ {
		i := slices.IndexFunc(f.reads[r], func(o *Op) bool { return o.Kind == ReadProviders })
		if i < 0 {
			continue
		}
		for p, later := range f.reads[r][i].Providers {
			if later.Exists && s.Providers[p].Generation > later.Generation {
				return true
			}
		}
		return false
	}
	return false
}

// distance returns how far a time lies before o's call or after its return, or 0.
func distance(o *Op, at int64) int64 { return max(0, o.Call-at, at-o.Return) }

// matches reports whether s agrees with all reads at its revision.
func (f *witnessSearch) matches(s *State) bool {
	for _, o := range f.reads[s.Revision] {
		if !s.Explains(o) {
			f.fail(s.Revision, "a read differs from the expected state:\n  %s%s", o, difference(s, o))
			return false
		}
	}
	return true
}

// placeFloating assigns a revision to each floating operation. It goes by call order and picks the
// earliest fit, which leaves the most room for later ones.
func (f *witnessSearch) placeFloating() bool {
	clear(f.found.at)
	limits := timelineOf(nil)
	for _, o := range f.h.Ops {
		switch {
		case o.Outcome == Unknown:
			if made, ok := f.found.created[o]; ok {
				limits.addLimit(o.Call, made-1)
			}
		case o.Outcome == OK && o.Revision != 0 && !o.Kind.Reads():
			limits.addLimit(o.Call, o.Revision-1)
		case o.Outcome == OK && o.Revision != 0 && o.Level == Linearizable:
			limits.addLimit(o.Call, o.Revision)
		}
	}
	limits.sortLimits()
	placed := timelineOf(nil)
	for _, o := range f.floatingOps {
		lo := max(f.w.first-1, f.known.before(o.Call), placed.before(o.Call))
		hi := min(f.w.last, limits.after(o.Return))
		ok := false
		for r := lo; r <= hi && !ok; r++ {
			s := f.found.states[r+1-f.w.first]
			if o.Kind.Reads() {
				ok = s.Explains(o)
			} else {
				ok = s.explainsRejection(o)
			}
			if ok {
				f.found.at[o] = r
				placed.add(o.Return, r)
			}
		}
		if !ok {
			f.fail(f.w.last+1, "no state from revision %d to %d explains\n  %s\nwhere the first is %s", lo, hi, o, f.found.states[lo+1-f.w.first].String())
			return false
		}
	}
	return true
}

// fail records why the search backtracked, if this is the furthest it got.
func (f *witnessSearch) fail(r uint64, format string, args ...any) {
	if r >= f.deepest {
		f.deepest = r
		f.why = fmt.Sprintf("revision %d: %s", r, fmt.Sprintf(format, args...))
	}
}

// difference describes how a read differs from a state.
func difference(s *State, o *Op) string {
	var text strings.Builder
	if o.Providers != nil && o.Kind == ReadProviders {
		for p, at := range o.Providers {
			if at != s.Providers[p] {
				fmt.Fprintf(&text, "\n    %s: shown %+v, expected %+v", ProviderName(p), at, s.Providers[p])
			}
		}
	}
	if o.Consumers != nil && o.Kind == ReadConsumers {
		for c, at := range o.Consumers {
			if !s.hasConsumer(c, at) {
				fmt.Fprintf(&text, "\n    consumer %d: shown %+v, expected %+v", c, at, s.Consumers[c])
			}
		}
	}
	if text.Len() == 0 {
		fmt.Fprintf(&text, "\nexpected %s", s.String())
	}
	return text.String()
}

// timeline maps times to revisions.
type timeline struct {
	points []point // searched by before; sorted by time, with rising revisions
	limits []point // searched by after; sorted by time, with rising revisions
}

type point struct {
	time     int64
	revision uint64
}

// timelineOf indexes the revisions in the responses by return time.
func timelineOf(ops []*Op) timeline {
	var all []point
	for _, o := range ops {
		if o.Outcome == OK && o.Revision != 0 {
			all = append(all, point{o.Return, o.Revision})
		}
	}
	slices.SortFunc(all, func(a, b point) int { return cmp.Compare(a.time, b.time) })
	var t timeline
	for _, p := range all {
		if n := len(t.points); n == 0 || p.revision > t.points[n-1].revision {
			t.points = append(t.points, p)
		}
	}
	return t
}

// add records a revision at a time and drops later points that are not greater.
func (t *timeline) add(at int64, revision uint64) {
	i, _ := slices.BinarySearchFunc(t.points, at, func(p point, at int64) int { return cmp.Compare(p.time, at) })
	if i > 0 && t.points[i-1].revision >= revision {
		return
	}
	t.points = slices.Insert(t.points, i, point{at, revision})
	after := i + 1
	for after < len(t.points) && t.points[after].revision <= revision {
		after++
	}
	t.points = slices.Delete(t.points, i+1, after)
}

// before returns the greatest revision known before a time, or 0.
func (t *timeline) before(at int64) uint64 {
	i, _ := slices.BinarySearchFunc(t.points, at, func(p point, at int64) int { return cmp.Compare(p.time, at) })
	if i == 0 {
		return 0
	}
	return t.points[i-1].revision
}

// addLimit records that operations that returned before at cannot be placed after revision.
func (t *timeline) addLimit(at int64, revision uint64) {
	t.limits = append(t.limits, point{at, revision})
}

// sortLimits must be called before the method after.
func (t *timeline) sortLimits() {
	slices.SortFunc(t.limits, func(a, b point) int { return cmp.Compare(a.time, b.time) })
	for i := len(t.limits) - 2; i >= 0; i-- {
		t.limits[i].revision = min(t.limits[i].revision, t.limits[i+1].revision)
	}
}

// after returns the smallest limit recorded after a time.
func (t *timeline) after(at int64) uint64 {
	i, _ := slices.BinarySearchFunc(t.limits, at+1, func(p point, at int64) int { return cmp.Compare(p.time, at) })
	if i == len(t.limits) {
		return math.MaxUint64
	}
	return t.limits[i].revision
}
