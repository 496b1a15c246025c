package waitqueue

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// sweepInterval is how often the queue expires places and retries throttled work.
	sweepInterval = 500 * time.Millisecond
	// maxEventsPerRound keeps a stream of requests from postponing a round.
	maxEventsPerRound = 1024
)

// Config is what a Queue needs of its node.
type Config struct {
	// View returns the applied state.
	View func() *fsm.View
	// WaitApplied blocks until a log index is applied. If it is nil, the queue notices changes
	// only twice a second.
	WaitApplied func(ctx context.Context, index uint64) error
	// Now returns the cluster's time.
	Now func() tree.Time
	// Fair serves the user with the least recent GPU time first, instead of the earliest ticket.
	Fair bool
}

// Queue is the wait queue of one leader's term. Its methods are safe for concurrent use.
type Queue struct {
	config        Config
	events        chan func() // unbuffered, so that no event is lost when the queue stops
	stopped       chan struct{}
	length, bytes atomic.Int64
	forecast      atomic.Pointer[forecast] // the latest that has run

	// The remaining fields belong to the goroutine of Run.
	scheduler  *Scheduler
	waiters    map[*Entry]*waiter
	byTicket   map[tree.UUID]*waiter // keyed by both the issued ticket's id and waiter.origin
	byRequest  map[tree.UUID]*waiter // by the id of the open request
	arrivals   map[tree.Time]bool    // of the waiters; they are distinct, because each gives an Item.ID
	proposed   []*waiter             // in the order of their proposals
	heldBack   []*waiter             // chosen in the latest round, but not proposed yet
	due        []*call               // timed out, and waiting for their first round
	admissions []admission           // waiting for the next round
	// spent holds the ids that must not lead to another claim: those of requests that got a Waiting
	// response.
	spent idSet
	// voided holds the ids of the trusted tickets whose wait is over, while tickets are trusted.
	voided map[tree.UUID]bool
	// canceled holds the tickets of recently canceled claims, by their id.
	canceled map[tree.UUID]canceledTicket
	places   places
	// withheld holds the refused devices by provider. returning holds, by consumer, the refused claims
	// whose holder is not back in the queue yet.
	withheld  map[tree.UUID]*withholding
	returning map[tree.UUID]*refusal

	start       time.Time
	startedAt   tree.Time
	firstTerm   bool // this is the cluster's first term, so there is no queue to rebuild
	lastArrival tree.Time

	dirty    bool // something has changed since the last round
	rounds   uint64
	throttle throttle
	watching bool   // a goroutine waits for a change of the state
	watched  uint64 // the index that it waits for
}

// New returns an empty queue for a new leader term. The caller must call Run.
func New(c Config) *Queue {
	now := c.Now()
	q := &Queue{
		config: c, events: make(chan func()), stopped: make(chan struct{}),
		scheduler: NewScheduler(time.Now, hasHold),
		waiters:   map[*Entry]*waiter{}, byTicket: map[tree.UUID]*waiter{}, byRequest: map[tree.UUID]*waiter{},
		arrivals: map[tree.Time]bool{}, voided: map[tree.UUID]bool{}, canceled: map[tree.UUID]canceledTicket{},
		withheld: map[tree.UUID]*withholding{}, returning: map[tree.UUID]*refusal{},
		spent: idSet{started: now}, start: time.Now(), startedAt: now, firstTerm: c.View().Tree.Revision() == 0,
	}
	q.scheduler.fair = c.Fair
	if !q.firstTerm {
		q.spent.horizon = now
	}
	return q
}

func hasHold(s *tree.State, consumer tree.UUID) bool {
	_, ok := s.HoldOf(consumer)
	return ok
}

// Len returns the number of waiting claims.
func (q *Queue) Len() int { return int(q.length.Load()) }

// Bytes returns the approximate memory of the queue. It is 0 once the last place has expired.
func (q *Queue) Bytes() int64 { return q.bytes.Load() }

// Run serves the queue until ctx ends, and then fails all open requests.
func (q *Queue) Run(ctx context.Context) {
	defer q.stop()
	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	for {
		var unthrottled <-chan time.Time
		if q.dirty {
			unthrottled = time.After(time.Until(q.throttle.next))
		}
		select {
		case event := <-q.events:
			event()
			q.drain()
		case <-sweep.C:
			q.sweep()
		case <-unthrottled:
		case <-ctx.Done():
			return
		}
		if start := time.Now(); q.dirty && q.throttle.ready(start) {
			q.serve(ctx)
			q.throttle.charge(start, time.Now())
		}
		ids := len(q.byTicket) + len(q.byRequest) + len(q.spent.current) + len(q.spent.previous) + len(q.places.byTicket)
		q.bytes.Store(int64(q.scheduler.total.bytes + ids*len(tree.UUID{})))
		q.length.Store(int64(len(q.waiters)))
	}
}

// drain handles the events that are ready, so that they share a round.
func (q *Queue) drain() {
	for range maxEventsPerRound {
		select {
		case event := <-q.events:
			event()
		default:
			return
		}
	}
}

// watch schedules a round for when the state has changed from view.
func (q *Queue) watch(ctx context.Context, view *fsm.View) {
	if q.watching || len(q.waiters) == 0 || q.config.WaitApplied == nil {
		return
	}
	q.watching, q.watched = true, max(q.watched, view.Index)+1
	go func(index uint64) {
		if q.config.WaitApplied(ctx, index) == nil { // otherwise the term is over
			q.send(func() { q.watching, q.dirty = false, true })
		}
	}(q.watched)
}

// sweep takes clients out of the queue that have not come back, and expires what is remembered.
func (q *Queue) sweep() {
	now := time.Now()
	for _, w := range q.waiters {
		if len(w.calls) > 0 || w.inFlight {
			continue
		}
		if now.After(w.expires) {
			q.remove(w)
			q.places.add(w.place())
		} else {
			w.updateSkip(now)
		}
	}
	s := q.config.View().Tree
	q.places.expire(s, now)
	q.expireRefusals(s, now)
	if !q.trustsTickets() {
		clear(q.voided)
	}
	q.spent.expire(q.config.Now())
	q.redateArrivals()
	maps.DeleteFunc(q.canceled, func(_ tree.UUID, c canceledTicket) bool { return now.After(c.expires) })
	q.dirty = q.dirty || len(q.waiters) > 0
}

func (q *Queue) stop() {
	for _, w := range q.waiters {
		code := errs.NoLeader
		if w.inFlight {
			code = errs.OutcomeUnknown
		}
		q.respond(w, response{err: errs.New(code, nil, "this node is no longer the leader")})
	}
	close(q.stopped)
}

// rebuilding reports whether the queue is still waiting for the previous leader's clients to
// reconnect.
func (q *Queue) rebuilding() bool { return !q.firstTerm && time.Since(q.start) < RebuildFor }
