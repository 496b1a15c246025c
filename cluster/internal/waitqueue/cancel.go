package waitqueue

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// cancellationTTL is how long the queue rejects the tickets of a canceled claim. A client that lost
	// its connection may return for that long.
	cancellationTTL = KeepPlaceFor
	// maxCancellations limits the tickets that the queue remembers for that time.
	maxCancellations = 4 * scheduler.MaxTotal
)

// Cancellation asks to end the wait of a claim. Its JSON is part of the peer protocol.
type Cancellation struct {
	// ID is the claim's Item.ID.
	ID string `json:"ID"`
	// By is the user who cancels. It is reported to the waiting client.
	By string `json:"By"`
	// OwnOnly forbids canceling a claim whose user is not By.
	OwnOnly bool `json:"OwnOnly"`
	// Project, if set, forbids canceling a claim of another project.
	Project string `json:"Project,omitzero"`
}

type canceledTicket struct {
	by      string
	expires time.Time
}

// Cancel removes a claim from the queue and returns it, or nil if no such claim waits. The claim's
// open requests, and later ones with its ticket, get a Waiting response with the cause Canceled.
// A claim that is already proposed no longer waits. A claim whose client is absent still waits for as long as it has a place.
// The owner's other claims with the same ID are canceled too.
func (q *Queue) Cancel(ctx context.Context, c Cancellation) (*Item, error) {
	return query(ctx, q, func() (*Item, error) { return q.cancelClaim(c) })
}

func (q *Queue) cancelClaim(c Cancellation) (*Item, error) {
	var item *Item
	if w := q.claimToCancel(c); w != nil {
		item = new(q.item(w))
	} else if p := q.past.places.find(c.ID); p != nil {
		item = p.item
	} else {
		return nil, nil
	}
	if err := q.checkCancellation(c, item); err != nil {
		return nil, err
	}
	// A job whose client has restarted without its ticket waits twice, and either entry may be the live one.
	for _, w := range q.waiting.byEntry {
		if w.state != proposed && w.publicID() == item.ID && item.isSameJob(new(w.summary())) {
			q.endCanceled(w, c.By)
		}
	}
	for _, p := range q.past.places.byTicket {
		if p.item != nil && item.isSameJob(p.item) {
			q.cancelPlace(p, c.By)
		}
	}
	return item, nil
}

// isSameJob reports whether two claims have the same ID and the same owner.
func (i *Item) isSameJob(o *Item) bool {
	return i.ID == o.ID && i.Project == o.Project && i.User == o.User && i.Login == o.Login
}

// cancelPlace forgets the place of an absent client, and rejects its tickets from now on.
func (q *Queue) cancelPlace(p *place, by string) {
	ticket := canceledTicket{by, time.Now().Add(cancellationTTL)}
	for _, id := range [...]tree.UUID{p.ticket.ID, p.origin} {
		if q.past.places.byTicket[id] == p {
			q.past.canceled[id] = ticket
		}
	}
	q.past.places.remove(p)
}

func (q *Queue) checkCancellation(c Cancellation, item *Item) error {
	if c.OwnOnly && (c.By == "" || item.User != c.By) {
		return errs.New(errs.Forbidden, nil, "the waiting claim belongs to %s; ask them or an administrator to cancel it", cmp.Or(item.User, item.Login, "another user"))
	}
	if c.Project != "" && item.Project != c.Project {
		return errs.New(errs.Forbidden, nil, "the waiting claim %s belongs to another project; use your token for that project", item.ID)
	}
	if len(q.past.canceled) >= maxCancellations {
		return errTooManyCancellations()
	}
	return nil
}

func errTooManyCancellations() error {
	return errs.New(errs.Busy, nil, "too many waiting claims were canceled in the last %v; try again later", cancellationTTL)
}

// endCanceled ends a wait, and rejects its tickets from now on.
func (q *Queue) endCanceled(w *waitingClaim, by string) {
	ticket := canceledTicket{by, time.Now().Add(cancellationTTL)}
	q.past.canceled[w.ticket.ID] = ticket
	if q.waiting.byTicket[w.origin] == w { // the client may not have received the issued ticket
		q.past.canceled[w.origin] = ticket
	}
	q.finish(w, ticket.response(w.ticket))
}

// claimToCancel returns the waiting claim with the ID of a cancellation, or nil. Clients choose the IDs of jobs, so several
// claims may have the same ID. The claims of the user who cancels are then preferred, and after that the earliest claim.
func (q *Queue) claimToCancel(c Cancellation) *waitingClaim {
	var own, all []*waitingClaim
	for _, w := range q.waiting.byEntry {
		if w.state == proposed || w.publicID() != c.ID {
			continue
		}
		all = append(all, w)
		if w.entry.Claim().User() == c.By {
			own = append(own, w)
		}
	}
	if len(own) > 0 {
		all = own
	}
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, (*waitingClaim).compareArrival)
}

func (c canceledTicket) response(t Ticket) response {
	return response{waiting: &Waiting{Ticket: t.String(), Cause: Canceled, CanceledBy: c.by}}
}
