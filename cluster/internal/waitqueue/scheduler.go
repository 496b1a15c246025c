package waitqueue

import (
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
}

// A group is the entries of one shape, project and user. If the first of them cannot be served,
// neither can the others, so the cost of a round depends on the number of groups and not on the
// number of entries.
type group struct {
	shape   *shape
	entries []*Entry // in ticket order; never empty

	// cause and limit are why the group was blocked in the latest round that evaluated it.
	cause Cause
	limit *tree.BeyondLimit
}

// A shape is what the scheduler knows about all claims for the same resources.
type shape struct {
	groups int

	blockedIn  uint64    // the last round in which the shape found no room
	undecided  bool      // the search in that round gave up, so the shape might fit
	nextSearch time.Time // earliest time for a search longer than quickSteps

	feasible bool      // a claim of this shape is known to fit on idle machines
	checked  time.Time // when that was found

	owner    *Entry       // the first entry that found no room
	reserved *reservation // for owner; nil if none is possible

	planned      time.Time // when reserved was last made or checked
	planTook     time.Duration
	plannedAfter uint64 // the checksum of the earlier reservations at that time
}

type groupKey struct {
	shape         [sha256.Size]byte
	project, user string
}

func (c *Claim) groupKey() groupKey { return groupKey{c.shape, c.project, c.user} }

// usage is what some entries take of the queue's limits.
type usage struct{ claims, bytes int }

// Scheduler orders waiting claims and decides whose turn it is. It is not safe for concurrent use.
type Scheduler struct {
	now  func() time.Time
	ends func(*tree.State, tree.UUID) bool

	groups   map[groupKey]*group
	shapes   map[[sha256.Size]byte]*shape
	total    usage
	projects map[string]usage

	rounds, reservations uint64 // running counts

	// Each kind of expensive work has its own throttle, so that replanning cannot delay first plans.
	searches, firstPlans, replans throttle
}

// NewScheduler returns an empty scheduler. The function ends reports whether a consumer's claim
// ends by itself.
func NewScheduler(now func() time.Time, ends func(s *tree.State, consumer tree.UUID) bool) *Scheduler {
	return &Scheduler{now: now, ends: ends, groups: map[groupKey]*group{}, shapes: map[[sha256.Size]byte]*shape{}, projects: map[string]usage{}}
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
		return fmt.Errorf("%w: the project has %d waiting claims of %d bytes; its limits are %d and %d", ErrFull, project.claims, project.bytes, MaxPerProject, MaxBytesPerProject)
	case s.total.claims+more.claims > MaxTotal || s.total.bytes+more.bytes > MaxBytes:
		return fmt.Errorf("%w: it has %d claims of %d bytes; its limits are %d and %d", ErrFull, s.total.claims, s.total.bytes, MaxTotal, MaxBytes)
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
		g = &group{shape: s.shapes[c.shape], cause: ForTurn}
		g.shape.groups++
		s.groups[key] = g
	}
	if sh := g.shape; sh.reserved == nil && s.now().Sub(sh.checked) >= replanAfter {
		sh.feasible = false // machines may have been removed since
	}
	g.entries, e.group = slices.Insert(g.entries, g.before(e.ticket), e), g
	s.count(c, 1)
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
}

func (s *Scheduler) count(c *Claim, sign int) {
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

// cause returns the fields of Waiting that say why an entry waits.
func (e *Entry) cause() (_ Cause, machine tree.UUID, _ *tree.BeyondLimit) {
	g := e.group
	if g == nil || e.Skip {
		return ForTurn, machine, nil
	}
	if sh := g.shape; sh.owner == e && sh.reserved != nil && g.cause == ForRoom {
		machine = sh.reserved.machine
	}
	return g.cause, machine, g.limit
}

// Status returns what an entry waits for, as of the last round.
func (s *Scheduler) Status(e *Entry) Waiting {
	w := Waiting{Ticket: e.ticket.String()}
	w.Cause, w.Machine, w.Limit = e.cause()
	for _, g := range s.groups {
		if (g.cause != ForLimit || e.claim.isUnder(g.limit)) && g.entries[0].claim.competes(e.claim) {
			w.Ahead += g.before(e.ticket)
		}
	}
	return w
}
