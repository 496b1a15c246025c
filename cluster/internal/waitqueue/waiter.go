package waitqueue

import (
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// maxDuplicates limits the open copies of one request.
	maxDuplicates = 16
	// maxClockSkew is how far, in microseconds, a request id may be ahead of the cluster's time
	// and still count as evidence of the request's age.
	maxClockSkew tree.Time = 1e6
)

// A waiter is one client's place in the queue, across its requests.
type waiter struct {
	entry   *Entry
	origin  tree.UUID // the id of the ticket that the client arrived with
	firstID tree.UUID // the request id that the client arrived with
	caller  string    // the authenticated user of that request, if any
	// waited is set if the client has a rank to lose: it has returned with one, or a round has left it waiting.
	waited bool

	// request is the latest executable request, or the first that a new leader gets. Between two polls,
	// rounds still evaluate it, so that the resources it would get are held back for the client.
	request Request
	calls   []*call // the open copies of request

	decision  Decision // of the latest choice
	inFlight  bool     // decision is proposed and has no result yet
	conflicts int      // number of choices rejected because of concurrent writes

	// These apply while there are no calls. decided is set if a round has accepted or rejected the claim.
	decided                bool
	keepRoomUntil, expires time.Time
}

func (w *waiter) updateSkip(now time.Time) {
	w.entry.Skip = w.inFlight || len(w.calls) == 0 && !now.Before(w.keepRoomUntil)
}

// join attaches a new call to its waiter, or responds to it.
func (q *Queue) join(c *call) {
	known := q.byTicket[c.Ticket.ID]
	repeats := known != nil && !known.entry.Skip && !known.decided && known.entry.claim.sameAs(c.Claim)
	w, r := q.admit(c)
	if r != nil {
		c.done <- *r
		return
	}
	if len(w.calls) == 0 && !w.inFlight {
		w.request, w.conflicts = c.Request, 0
	}
	c.waiter, c.round, w.calls = w, q.rounds, append(w.calls, c)
	q.byRequest[c.ID] = w
	if r := w.entry.refusal; r != nil {
		delete(q.returning, r.consumer)
	}
	w.updateSkip(time.Now())
	// Thousands of clients poll all the time, and a round would only repeat the last.
	w.decided, q.dirty = false, q.dirty || !repeats || w != known
}

// admit returns the waiter to which a call can be attached, or else the response to the call.
func (q *Queue) admit(c *call) (*waiter, *response) {
	result, _, err := q.config.View().For(c.User).Asked(c.ID, c.Fingerprint)
	switch {
	case err != nil:
		return nil, &response{err: errs.New(errs.Internal, err, "cannot read the stored result of an earlier attempt of this request")}
	case result != nil:
		if w := q.byTicket[c.Ticket.ID]; w != nil && result.Refused == nil && w.request.ID == c.ID && !w.inFlight {
			q.finish(w, response{result: *result}) // the proposal's outcome was unknown
		}
		return nil, &response{result: *result}
	}
	if canceled, ok := q.canceled[c.Ticket.ID]; ok {
		return nil, new(canceled.response(c.Ticket))
	}
	if w := q.byRequest[c.ID]; w != nil {
		switch {
		case w.request.Fingerprint != c.Fingerprint || w.request.User != c.User || !w.owner().is(c):
			return nil, &response{result: q.rejection(&tree.Error{Code: tree.CodeRequestIDReused, Op: -1, Message: "request id " + c.ID.String() + " is in use by another request"})}
		case len(w.calls) >= maxDuplicates:
			return nil, &response{err: errs.New(errs.OutcomeUnknown, nil, "this request id is already waiting on %d connections, which is the limit; the claim may still be granted, so retry later with the same id", maxDuplicates)}
		}
		return w, nil
	}
	w := q.byTicket[c.Ticket.ID]
	if w == nil || !w.owner().is(c) {
		if w, err = q.add(c); err != nil {
			return nil, &response{err: errs.New(errs.Busy, nil, "%v", err)}
		}
	}
	switch {
	case !q.executable(c, w):
		w.expires = time.Now().Add(ExpireAfter)
		if q.rebuilding() && w.request.Choose == nil && w.entry.ticket.Since < q.startedAt {
			// The client waited under an earlier leader, so it keeps its room as between any two polls.
			w.request = c.Request
			q.await(w, ExpireAfter)
		}
		return nil, q.waitingResponse(w, c.ID)
	case w.inFlight:
		return nil, &response{err: errs.New(errs.Busy, nil, "an earlier request with this ticket is still being processed; try again")}
	case len(w.calls) > 0: // the client has given up on its earlier request
		q.respondWaiting(w)
	}
	if err := q.scheduler.Replace(w.entry, c.Claim); err != nil {
		return nil, &response{err: errs.New(errs.Busy, nil, "%v", err)}
	}
	if c.Ticket.ID == w.entry.ticket.ID {
		q.signAgain(w)
	}
	return w, nil
}

// executable reports whether a call may lead to a claim. It returns false if the call could be a late
// duplicate of a request that got a Waiting response: the client has continued under a new id, and
// would get two claims. Such a call gets a Waiting response again. A live client polls again at once,
// so a false alarm costs one round trip.
func (q *Queue) executable(c *call, w *waiter) bool {
	issuedHere := c.Ticket.ID == w.entry.ticket.ID
	switch {
	case issuedHere && c.ID == w.firstID:
		return true // the client uses one id throughout, which the state machine executes once
	case q.spent.has(c.ID):
		return false
	case issuedHere || c.NoWait:
		return true
	}
	if q.rebuilding() || !q.firstTerm && c.Ticket.ID != c.ID {
		return false // an earlier leader may have seen it
	}
	// Execute a first request at once if its id is so new that neither an earlier leader nor an
	// expired generation of q.spent can have seen it.
	createdAt := timeOf(c.ID)
	return createdAt >= q.spent.horizon && createdAt <= q.config.Now()+maxClockSkew
}

// add creates a waiter for a call whose ticket is not in the queue. The client gets the rank that
// the queue has kept for the ticket, if any.
func (q *Queue) add(c *call) (*waiter, error) {
	q.redateArrivals()
	q.lastArrival = max(q.config.Now(), q.lastArrival+1)
	view, since := q.config.View(), q.lastArrival
	kept := q.places.byTicket[c.Ticket.ID]
	returns := kept != nil && kept.owner.is(c) && kept.open(view.Tree)
	if returns {
		since = kept.ticket.Since
	} else if kept == nil && q.trusts(c.Ticket) {
		since = c.Ticket.Since
	}
	waited := since != q.lastArrival
	for q.arrivals[since] { // two leaders may have given out the same time
		since++
	}
	ticket := newTicket(view.TicketKey(), since)
	entry, err := q.scheduler.Add(ticket, c.Claim)
	if err != nil {
		return nil, err
	}
	if returns {
		entry.refusal = kept.refusal
		q.places.remove(kept)
	}
	entry.Skip = true // until a call is attached
	w := &waiter{entry: entry, origin: c.Ticket.ID, firstID: c.ID, caller: c.User, waited: waited}
	q.waiters[entry], q.byTicket[ticket.ID], q.arrivals[since] = w, w, true
	if q.byTicket[w.origin] == nil {
		q.byTicket[w.origin] = w
	}
	return w, nil
}

// trustsTickets reports whether clients of an earlier leader may still return.
func (q *Queue) trustsTickets() bool { return !q.firstTerm && time.Since(q.start) < KeepPlaceFor }

// trusts reports whether the queue accepts the arrival time in a ticket that it did not issue. One without
// a signature may be from an older version, and is accepted only around an upgrade or a change of leader.
func (q *Queue) trusts(t Ticket) bool {
	if !q.trustsTickets() || t.Since >= q.startedAt || q.voided[t.ID] || len(q.voided) >= 2*maxPlaces {
		return false
	}
	key := q.config.View().TicketKey()
	upgrading := key.Secret == [16]byte{} || int64(q.config.Now()-key.UnsignedUntil) < KeepPlaceFor.Microseconds()
	return t.signedWith(key) || upgrading || time.Since(q.start) < unsignedTrustPeriod
}

// remove takes a waiter out of the queue that has no calls and no proposal.
func (q *Queue) remove(w *waiter) {
	q.dirty = q.dirty || !w.entry.Skip // the resources held back for it are free again
	q.stopWatching(w.entry.refusal)
	q.scheduler.Remove(w.entry)
	delete(q.waiters, w.entry)
	delete(q.arrivals, w.entry.ticket.Since)
	delete(q.byTicket, w.entry.ticket.ID)
	if q.byTicket[w.origin] == w {
		delete(q.byTicket, w.origin)
	}
}

// finish ends a wait with its final response. From then on, its tickets have a rank only through the
// place that the queue keeps, because the response may be lost.
func (q *Queue) finish(w *waiter, r response) {
	q.respond(w, r)
	q.remove(w)
	switch {
	case r.err == nil && r.result.Index != 0 && r.result.Refused == nil:
		q.keepServedPlace(w)
	case r.waiting != nil && r.waiting.Cause == Canceled: // q.canceled repeats the response
	case w.waited:
		q.keepUnservedPlace(w)
	}
	if q.trustsTickets() && w.entry.ticket.Since < q.startedAt { // its rank is from an earlier leader
		q.voided[w.entry.ticket.ID], q.voided[w.origin] = true, true
	}
}

// respond gives all calls of a waiter the same response.
func (q *Queue) respond(w *waiter, r response) {
	for _, c := range w.calls {
		c.waiter = nil
		c.done <- r
	}
	w.calls = nil
	if q.byRequest[w.request.ID] == w {
		delete(q.byRequest, w.request.ID)
	}
}

func (q *Queue) waitingResponse(w *waiter, requestID tree.UUID) *response {
	q.spent.add(requestID)
	status := q.scheduler.Status(w.entry)
	if status.Cause == ForRoom && len(q.withheld) > 0 {
		status.Withheld = q.withheldFrom(w.entry.claim)
	}
	return &response{waiting: &status}
}

// respondWaiting ends a waiter's calls, and keeps its place and its room for the next request.
func (q *Queue) respondWaiting(w *waiter) {
	q.respond(w, *q.waitingResponse(w, w.request.ID))
	q.await(w, ExpireAfter)
}

// await keeps the place of a waiter without calls for ExpireAfter, and its room for keepRoom.
func (q *Queue) await(w *waiter, keepRoom time.Duration) {
	now := time.Now()
	w.keepRoomUntil, w.expires = now.Add(keepRoom), now.Add(ExpireAfter)
	w.updateSkip(now)
}

// timeOut handles the end of a call's Timeout. A call that no round has evaluated gets one first.
// So does the last call of a wait, which a new leader serves without waiting for the rebuild.
func (q *Queue) timeOut(c *call) {
	w := c.waiter
	if w == nil {
		return
	}
	c.due = true
	if w.inFlight || c.round == q.rounds || c.Last {
		q.due, q.dirty = append(q.due, c), true
		return
	}
	q.respondWaiting(w)
}

// respondDue responds to the calls that have timed out, after a round that did not serve them.
func (q *Queue) respondDue() {
	q.due = slices.DeleteFunc(q.due, func(c *call) bool {
		switch w := c.waiter; {
		case w == nil:
		case w.inFlight:
			return false
		case c.NoWait && w.entry.group.cause == ForTurn:
			q.finish(w, response{err: errs.New(errs.Busy, nil, "the request ended before the queue could check whether the claim fits")})
		case c.Last:
			q.finish(w, *q.waitingResponse(w, c.ID))
		default:
			q.respondWaiting(w)
		}
		return true
	})
}

// cancel responds to a call whose context has ended.
func (q *Queue) cancel(c *call, cause error) {
	w := c.waiter
	if w == nil {
		return
	}
	c.waiter, w.calls = nil, slices.DeleteFunc(w.calls, func(o *call) bool { return o == c })
	if w.inFlight || len(w.calls) > 0 {
		c.done <- response{err: errs.New(errs.OutcomeUnknown, cause, "the outcome is unknown: the claim may still be granted")}
		return
	}
	c.done <- response{err: errs.New(errs.Deadline, cause, "the request ended while the claim was still waiting in the queue")}
	if c.NoWait {
		q.finish(w, response{})
		return
	}
	q.respond(w, response{}) // no calls are left, so this only marks the request as ended
	q.await(w, reconnectGrace)
}
