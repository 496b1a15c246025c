package waitqueue

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// cancellationTTL is how long the queue rejects the tickets of a canceled claim. It is far longer
	// than the pause between two requests of a client.
	cancellationTTL = 2 * time.Minute
	// maxCancellations limits the tickets that the queue remembers for that time.
	maxCancellations = 4 * MaxTotal
)

// Item describes a waiting claim to other users. Its JSON is part of the peer protocol.
type Item struct {
	// ID names the claim in Cancel, and survives a change of leader. Unlike the ticket, it does
	// not let anyone take the claim's place.
	ID string `json:"ID"`
	// Position counts from 1, in order of arrival.
	Position int       `json:"Position"`
	Since    tree.Time `json:"Since"`

	Name    string `json:"Name,omitzero"` // of the first consumer
	Project string `json:"Project,omitzero"`
	User    string `json:"User,omitzero"`
	Login   string `json:"Login,omitzero"`
	Command string `json:"Command,omitzero"`

	// Amounts are those of all consumers together.
	Amounts []candidates.Resource `json:"Amounts"`

	Cause   Cause             `json:"Cause"`
	Machine tree.UUID         `json:"Machine,omitzero"` // reserved for the claim
	Limit   *tree.BeyondLimit `json:"Limit,omitzero"`
}

// Owner selects claims by person. The zero value selects all. Its JSON is part of the peer
// protocol.
type Owner struct {
	User string `json:"User,omitzero"`
	// Login selects claims that have no user.
	Login string `json:"Login,omitzero"`
}

// Matches reports whether o selects a claim with the given user and login name.
func (o Owner) Matches(user, login string) bool {
	switch {
	case o == Owner{}:
		return true
	case user != "" && user != "unknown":
		return user == o.User
	}
	return login != "" && login == o.Login || user != "" && user == o.User
}

func (t Ticket) publicID() string { return strconv.FormatInt(int64(t.Since), 36) }

// item describes a waiter, without its position.
func (w *waiter) item() Item {
	e, choice := w.entry, w.entry.claim.choice
	item := Item{ID: e.ticket.publicID(), Since: e.ticket.Since, Project: e.claim.project, Amounts: e.claim.amounts}
	if len(choice.Consumers) > 0 {
		item.User = choice.Consumers[0].User
	}
	if len(choice.Names) > 0 {
		item.Name = choice.Names[0]
	}
	item.Login, item.Command = choice.Details.Login, choice.Details.Command
	item.Cause, item.Machine, item.Limit = e.cause()
	return item
}

// List returns the first limit claims of an owner, in order of arrival, and the number of all of
// them. It omits claims that are being served, and those whose client seems to have left.
func (q *Queue) List(ctx context.Context, owner Owner, limit int) (items []Item, total int, err error) {
	err = q.do(ctx, func() {
		for _, w := range q.waiters {
			if !w.entry.Skip && !w.request.NoWait {
				items = append(items, w.item())
			}
		}
	})
	slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(a.Since, b.Since) })
	for i := range items {
		items[i].Position = i + 1
	}
	items = slices.DeleteFunc(items, func(item Item) bool { return !owner.Matches(item.User, item.Login) })
	return items[:min(len(items), limit)], len(items), err
}

// Cancellation asks to end the wait of a claim. Its JSON is part of the peer protocol.
type Cancellation struct {
	// ID is the claim's Item.ID.
	ID string `json:"ID"`
	// By is the user who cancels. It is reported to the waiting client.
	By string `json:"By"`
	// OwnOnly forbids canceling a claim whose user is not By.
	OwnOnly bool `json:"OwnOnly"`
}

type canceledTicket struct {
	by      string
	expires time.Time
}

// Cancel removes a claim from the queue and returns it, or nil if no such claim waits. The claim's
// open requests, and later ones with its ticket, get a Waiting response with the cause Canceled.
// A claim that is already proposed no longer waits.
func (q *Queue) Cancel(ctx context.Context, c Cancellation) (item *Item, err error) {
	if stopped := q.do(ctx, func() { item, err = q.cancelWaiter(c) }); stopped != nil {
		return nil, stopped
	}
	return item, err
}

func (q *Queue) cancelWaiter(c Cancellation) (_ *Item, err error) {
	for _, w := range q.waiters {
		if w.inFlight || w.entry.ticket.publicID() != c.ID {
			continue
		}
		item := w.item()
		if c.OwnOnly && (c.By == "" || item.User != c.By) {
			// Tickets from an earlier leader can have equal IDs, so keep looking.
			err = errs.New(errs.Forbidden, nil, "the waiting claim belongs to %s; ask them or an administrator to cancel it", cmp.Or(item.User, item.Login, "another user"))
			continue
		}
		if len(q.canceled) >= maxCancellations {
			return nil, errs.New(errs.Busy, nil, "too many claims were canceled in the last %v", cancellationTTL)
		}
		ticket := canceledTicket{c.By, time.Now().Add(cancellationTTL)}
		q.canceled[w.entry.ticket.ID] = ticket
		if q.byTicket[w.origin] == w { // the client may not have received the issued ticket
			q.canceled[w.origin] = ticket
		}
		q.finish(w, ticket.response(w.entry.ticket))
		return &item, nil
	}
	return nil, err
}

func (c canceledTicket) response(t Ticket) response {
	return response{waiting: &Waiting{Ticket: t.String(), Cause: Canceled, CanceledBy: c.by}}
}

// do runs f on the queue's goroutine and waits for it. After an error, f has not run.
func (q *Queue) do(ctx context.Context, f func()) error {
	done := make(chan struct{})
	select {
	case q.events <- func() { f(); close(done) }:
		<-done
		return nil
	case <-q.stopped:
		return errs.New(errs.NoLeader, nil, "this node is no longer the leader")
	case <-ctx.Done():
		return errs.New(errs.Deadline, ctx.Err(), "the queue did not respond in time")
	}
}
