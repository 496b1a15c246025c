package waitqueue

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// ErrFull is wrapped by the error for a claim that exceeds a limit of the queue.
var ErrFull = errors.New("the queue is full")

// Entry is a claim in a Scheduler.
type Entry struct {
	// Skip excludes the entry from rounds. It keeps its place.
	Skip bool

	ticket Ticket
	claim  *Claim
	group  *group // nil once the entry is removed
	// refusal is the last claim that the entry's client had to refuse, or nil.
	refusal *refusal
	// backfill is set while the handler chooses among reserved resources.
	backfill bool
}

// compare orders two entries of the scheduler.
func (e *Entry) compare(o *Entry) int {
	return cmp.Or(cmp.Compare(e.group.user.gpuTime, o.group.user.gpuTime), e.ticket.compare(o.ticket))
}

// A group is the entries of one shape, project and user, within the same jobs. If the first of them cannot
// be served, neither can the others, except by backfill. So the cost of a round depends on the number of
// groups and not on the number of entries.
type group struct {
	shape   *shape
	user    *user
	entries []*Entry // in ticket order; never empty

	// These say why the group was blocked in the latest round that evaluated it.
	blockedIn uint64
	cause     Cause
	limit     *tree.BeyondLimit
	outlook   Outlook
	gapUntil  tree.Time
}

// A user has waiting claims.
type user struct {
	groups int
	// gpuTime is the user's recent GPU time in the latest round. It is 0 in order of arrival.
	gpuTime int64
}

// A shape is what the scheduler knows about all claims for the same resources.
type shape struct {
	groups int

	blockedIn  uint64    // the last round in which the shape found no room
	undecided  bool      // the search in that round gave up, so the shape might fit
	nextSearch time.Time // earliest time for a search longer than quickSteps

	verdict verdict
	gap     gap

	owner    *Entry       // the first entry that found no room; nil before the first plan
	reserved *reservation // for owner; nil if none is possible

	planned  time.Time // when reserved was last made or checked
	planTook time.Duration
	basis    planBasis
	// machines caches couldUse until the next plan.
	machines map[tree.UUID]bool
}

type groupKey struct {
	shape         [sha256.Size]byte
	project, user string
	within        tree.UUID // the innermost job
}

func (c *Claim) groupKey() groupKey {
	key := groupKey{shape: c.shape, project: c.project, user: c.user}
	if len(c.within) > 0 {
		key.within = c.within[len(c.within)-1]
	}
	return key
}

// usage is what some entries take of the queue's limits.
type usage struct{ claims, bytes int }

// Scheduler orders waiting claims and decides whose turn it is. It is not safe for concurrent use.
type Scheduler struct {
	now  func() time.Time
	ends func(*tree.State, tree.UUID) bool
	// fair orders the entries by their users' recent GPU time, and only then by ticket.
	fair bool

	groups   map[groupKey]*group
	shapes   map[[sha256.Size]byte]*shape
	users    map[string]*user
	total    usage
	projects map[string]usage

	// unavailable is what no entry may get in the next round.
	unavailable []amount
	// setAside is how much of each limit no entry may use in the next round.
	setAside map[limitKey]int64

	// endless caches endlessShare.
	endless      map[limitKey]int64
	endlessSince time.Time

	// tentative is set if the state of the next round includes proposals, which may still fail.
	tentative bool

	// inForce are the reservations of the latest round, in their order, and roundAt is its time.
	inForce []*reservation
	roundAt tree.Time

	rounds, reservations uint64 // running counts
	// entryChanges counts the entries that were added or removed.
	entryChanges uint64
	// changes counts the rounds, and the choices and reservations in them.
	changes uint64

	// Each kind of expensive work has its own throttle, so that replanning cannot delay first plans.
	searches, firstPlans, replans throttle
}

// NewScheduler returns an empty scheduler that serves in order of arrival. The function ends reports
// whether a consumer's claim ends by itself.
func NewScheduler(now func() time.Time, ends func(s *tree.State, consumer tree.UUID) bool) *Scheduler {
	return &Scheduler{
		now: now, ends: ends, groups: map[groupKey]*group{}, shapes: map[[sha256.Size]byte]*shape{}, users: map[string]*user{}, projects: map[string]usage{},
	}
}

// Len returns the number of entries.
func (s *Scheduler) Len() int { return s.total.claims }

// Add inserts a claim at the place of a ticket, which must differ from all others.
func (s *Scheduler) Add(t Ticket, c *Claim) (*Entry, error) {
	if err := s.admit(c, usage{1, c.size}); err != nil {
		return nil, err
	}
	e := &Entry{ticket: t, claim: c}
	s.insert(e)
	return e, nil
}

// Replace gives an entry another claim, at the same place.
func (s *Scheduler) Replace(e *Entry, c *Claim) error {
	if c.groupKey() == e.claim.groupKey() {
		e.claim = c
		return nil
	}
	s.Remove(e)
	err := s.admit(c, usage{1, c.size})
	if err == nil {
		e.claim = c
	}
	s.insert(e)
	return err
}

func (s *Scheduler) admit(c *Claim, more usage) error {
	project := s.projects[c.project]
	switch {
	case project.claims+more.claims > MaxPerProject || project.bytes+more.bytes > MaxBytesPerProject:
		return fmt.Errorf("%w: the project has %d waiting claims that use %d bytes; the limit per project is %d claims or %d bytes", ErrFull, project.claims, project.bytes, MaxPerProject, MaxBytesPerProject)
	case s.total.claims+more.claims > MaxTotal || s.total.bytes+more.bytes > MaxBytes:
		return fmt.Errorf("%w: %d claims are waiting and use %d bytes; the limit is %d claims or %d bytes", ErrFull, s.total.claims, s.total.bytes, MaxTotal, MaxBytes)
	}
	return nil
}

func (s *Scheduler) insert(e *Entry) {
	c := e.claim
	key := c.groupKey()
	g := s.groups[key]
	if g == nil {
		if s.shapes[c.shape] == nil {
			s.shapes[c.shape] = &shape{}
		}
		if s.users[c.user] == nil {
			s.users[c.user] = &user{}
		}
		g = &group{shape: s.shapes[c.shape], user: s.users[c.user], cause: ForTurn}
		g.shape.groups++
		g.user.groups++
		s.groups[key] = g
	}
	g.entries, e.group = slices.Insert(g.entries, g.before(e.ticket), e), g
	s.count(c, 1)
}

// setTicket gives an entry another ticket. It must not be called during a round.
func (s *Scheduler) setTicket(e *Entry, t Ticket) {
	g := e.group
	i := g.before(e.ticket)
	g.entries, e.ticket = slices.Delete(g.entries, i, i+1), t
	g.entries = slices.Insert(g.entries, g.before(t), e)
}

// Remove takes an entry out. It does nothing if the entry is not in the scheduler, and must not
// be called during a round.
func (s *Scheduler) Remove(e *Entry) {
	g := e.group
	if g == nil {
		return
	}
	i := g.before(e.ticket)
	g.entries, e.group = slices.Delete(g.entries, i, i+1), nil
	s.count(e.claim, -1)
	if g.shape.owner == e {
		g.shape.owner, g.shape.reserved = nil, nil
	}
	if len(g.entries) > 0 {
		return
	}
	delete(s.groups, e.claim.groupKey())
	if g.shape.groups--; g.shape.groups == 0 {
		delete(s.shapes, e.claim.shape)
	}
	if g.user.groups--; g.user.groups == 0 {
		delete(s.users, e.claim.user)
	}
}

func (s *Scheduler) count(c *Claim, sign int) {
	s.entryChanges++
	s.total = usage{s.total.claims + sign, s.total.bytes + sign*c.size}
	project := s.projects[c.project]
	s.projects[c.project] = usage{project.claims + sign, project.bytes + sign*c.size}
	if project.claims+sign == 0 {
		delete(s.projects, c.project)
	}
}

// before returns the number of entries with a ticket earlier than t.
func (g *group) before(t Ticket) int {
	i, _ := slices.BinarySearchFunc(g.entries, t, func(e *Entry, t Ticket) int { return e.ticket.compare(t) })
	return i
}

// explain returns the fields of Waiting that say why an entry waits, as of the last round.
func (s *Scheduler) explain(e *Entry) Waiting {
	g := e.group
	if g == nil || e.Skip {
		return Waiting{Cause: ForTurn}
	}
	w := Waiting{Cause: g.cause, Limit: g.limit, Outlook: g.outlook}
	if res := g.shape.reserved; res != nil && res.round == s.rounds && res.owner == e && !res.behind {
		if w.Machine = res.machine; res.certain != never && !res.stuck {
			w.Start = res.certain
		}
	}
	if g.gapUntil != 0 {
		w.FitsFor = max(0, (int64(g.gapUntil-s.roundAt)-e.claim.grace())/time.Second.Microseconds())
	}
	return w
}

// Status returns what an entry waits for, as of the last round.
func (s *Scheduler) Status(e *Entry) Waiting {
	w := s.explain(e)
	w.Ticket = e.ticket.String()
	var gpuTime int64
	if e.group != nil {
		gpuTime = e.group.user.gpuTime
	}
	for _, g := range s.groups {
		if g.user.gpuTime > gpuTime || g.cause == ForLimit && !e.claim.isUnder(g.limit) || !g.entries[0].claim.competes(e.claim) {
			continue
		}
		if g.user.gpuTime < gpuTime {
			w.Ahead += len(g.entries)
		} else {
			w.Ahead += g.before(e.ticket)
		}
	}
	if s.fair && e.group != nil { // users with similar GPU times take turns
		w.MayPass = max(0, w.Ahead-e.group.before(e.ticket)*len(s.users))
	}
	return w
}
