package scheduler

import (
	"cmp"
	"iter"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// A Forecast is the result of a Simulation. It is immutable. It knows the entries that rounds evaluated when the
// simulation was made, and uses them only as keys. A nil Forecast knows none.
type Forecast struct {
	at tree.Time
	// reach is the time before which the simulation has found all starts.
	reach  tree.Time
	order  []*prediction
	of     map[*Entry]*prediction
	groups bySubtree[*forecastGroup]
}

// A prediction is what a forecast knows of one entry.
type prediction struct {
	entry     *Entry
	claim     *Claim
	group     *forecastGroup
	transient bool
	start     tree.Time // or 0
	position  int       // in Forecast.order
}

// A forecastGroup is what a forecast knows of one group.
type forecastGroup struct {
	claim *Claim // of any entry
	why   Explanation
	// positions are those of its entries, in ascending order. The first few of them have a start, as many as started.
	positions []int
	started   int
	// fitsUntil is the latest end with which another such claim would start at once, or 0.
	fitsUntil tree.Time
}

// arrange puts the entries in order. Those that have started keep that order. The others keep their present rank,
// except that they come after the started entries that they compete with.
func (f *Forecast) arrange(started, ranked []*prediction) {
	f.of = make(map[*Entry]*prediction, len(ranked))
	// rivals has, for each shape, how many of the started entries it takes to include all that compete with it.
	rivals := map[Shape]int{}
	var passed, placed int // numbers of started entries
	for _, p := range ranked {
		if p.start != 0 {
			passed++
			continue
		}
		n, known := rivals[p.claim.shape]
		if !known {
			for n = len(started); n > 0 && !started[n-1].claim.competes(p.claim); {
				n--
			}
			rivals[p.claim.shape] = n
		}
		for ; placed < max(passed, n); placed++ {
			f.add(started[placed])
		}
		f.add(p)
	}
	for _, p := range started[placed:] {
		f.add(p)
	}
}

func (f *Forecast) add(p *prediction) {
	p.position = len(f.order)
	f.order = append(f.order, p)
	f.of[p.entry] = p
	if p.transient {
		return
	}
	p.group.positions = append(p.group.positions, p.position)
	if p.start != 0 {
		p.group.started++
	}
}

func (f *Forecast) find(e *Entry) *prediction {
	if f == nil {
		return nil
	}
	return f.of[e]
}

// Knows reports whether the forecast includes an entry.
func (f *Forecast) Knows(e *Entry) bool { return f.find(e) != nil }

// Order iterates over the entries in the order in which they are expected to start.
func (f *Forecast) Order() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		if f == nil {
			return
		}
		for _, p := range f.order {
			if !yield(p.entry) {
				return
			}
		}
	}
}

// Start returns when an entry is expected to start, or 0 if that is not known.
func (f *Forecast) Start(e *Entry) tree.Time {
	if p := f.find(e); p != nil {
		return p.start
	}
	return 0
}

// FitsFor returns the longest duration, in seconds, with which an entry's claim would start at a time soon after the
// forecast, if it were made again. It returns 0 if there is none.
func (f *Forecast) FitsFor(e *Entry, now tree.Time) int64 {
	p := f.find(e)
	if p == nil || p.group.fitsUntil == 0 {
		return 0
	}
	return max(0, (int64(p.group.fitsUntil-max(now, f.at))-p.claim.grace())/int64(second))
}

// Ahead returns how many entries are before an entry that the forecast knows, and may compete with it.
func (f *Forecast) Ahead(e *Entry) (ahead int) {
	p := f.find(e)
	for _, g := range f.groups.rivals(p.claim) {
		ahead += len(g.aheadOf(p))
	}
	return ahead
}

// IsAhead reports whether other is among the entries that Ahead counts for e.
func (f *Forecast) IsAhead(other, e *Entry) bool {
	o, p := f.find(other), f.find(e)
	if o == nil || p == nil {
		return false
	}
	_, found := slices.BinarySearch(o.group.aheadOf(p), o.position)
	return found
}

// aheadOf returns the positions of the group's entries that are before p, and may compete with it.
func (g *forecastGroup) aheadOf(p *prediction) []int {
	if g.why.AboveLimit || !g.claim.competes(p.claim) {
		return nil
	}
	n, _ := slices.BinarySearch(g.positions, p.position)
	if g.why.isLimitOfOthers(p.claim) { // only the forecast can tell that they come first
		n = min(n, g.started)
	}
	return g.positions[:n]
}

// A Delay is an entry that starts later in one forecast than in another.
type Delay struct {
	Entry *Entry
	// To is 0 if the later start is not known.
	From, To tree.Time
}

// Reaches reports whether the forecast has all starts before a time.
func (f *Forecast) Reaches(at tree.Time) bool { return f.reach >= at }

// Delays returns the entries that start later in another forecast for the same entries, in order.
func (f *Forecast) Delays(other *Forecast) (delays []Delay) {
	for _, p := range f.order {
		to := other.Start(p.entry)
		if p.start != 0 && cmp.Or(to, other.reach) > p.start+scorePrecision {
			delays = append(delays, Delay{p.entry, p.start, to})
		}
	}
	return delays
}

// advice collects, during a round, the latest end with which each blocked group could start another claim. It asks
// where the round would visit a new claim of the same user: after those that are waiting already.
type advice struct {
	// pending has the first entry of each blocked group that has no window yet.
	pending []*Entry
	windows map[*Entry]tree.Time
}

// adviseBefore finds the windows of the groups whose new claims would be visited before next, which is nil at the
// end of the round.
func (r *Round) adviseBefore(next *Entry) {
	a := r.advice
	a.pending = slices.DeleteFunc(a.pending, func(e *Entry) bool {
		if next != nil && (e.claim.gpus == 0 || e.score() >= next.score()) {
			return false
		}
		if r.window(e) != 0 {
			r.settleFor(e)
		}
		if until := r.window(e); until != 0 && until < never-1 {
			a.windows[e] = min(until, r.windowOfSuccessors(e))
		}
		return true
	})
}

// windowOfSuccessors returns the earliest start of the later entries that would reserve what is idle for e, if e left.
func (r *Round) windowOfSuccessors(e *Entry) tree.Time {
	until := never
	i := slices.IndexFunc(r.idle, func(res *reservation) bool { return res.owner == e })
	if i < 0 {
		return until
	}
	own := r.idle[i]
	isIdle := func(p *part) bool {
		return slices.ContainsFunc(own.idle, func(a Amount) bool { return a.Class == p.class && slices.Contains(p.usable, a.Provider) })
	}
	for _, res := range r.inForce[slices.Index(r.inForce, own)+1:] {
		if slices.ContainsFunc(res.lacking, isIdle) {
			until = min(until, res.backfillUntil)
		}
	}
	return until
}
