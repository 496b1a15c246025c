package waitqueue

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// cancellationTTL is how long the queue rejects the tickets of a canceled claim. A client that lost
	// its connection may return for that long.
	cancellationTTL = KeepPlaceFor
	// maxCancellations limits the tickets that the queue remembers for that time.
	maxCancellations = 4 * MaxTotal
	// maxReserved limits the result of Reserved, so that it fits into a peer call.
	maxReserved = 4096
)

// Item describes a waiting claim to other users. Its JSON is part of the peer protocol.
type Item struct {
	// ID names the claim in Cancel, and survives a change of leader. Unlike the ticket, it does
	// not let anyone take the claim's place.
	ID string `json:"ID"`
	// Position counts from 1, in the queue's order.
	Position int       `json:"Position"`
	Since    tree.Time `json:"Since"`

	Name    string `json:"Name,omitzero"` // of the first consumer
	Project string `json:"Project,omitzero"`
	User    string `json:"User,omitzero"`
	Login   string `json:"Login,omitzero"`
	Command string `json:"Command,omitzero"`

	// Amounts are those of all consumers together.
	Amounts []candidates.Resource `json:"Amounts"`
	// Below and Model are those of the claim's request.
	Below tree.UUID `json:"Below,omitzero"`
	Model string    `json:"Model,omitzero"`
	// GPUTime is the user's recent GPU time in the fair order; see tree.State.GPUTime.
	GPUTime int64 `json:"GPUTime,omitzero"`

	Cause    Cause             `json:"Cause"`
	Machine  tree.UUID         `json:"Machine,omitzero"` // reserved for the claim
	Limit    *tree.BeyondLimit `json:"Limit,omitzero"`
	Withheld *Withheld         `json:"Withheld,omitzero"`
	Outlook
}

// Reserved is something free that the queue keeps for a waiting claim. Its JSON is part of the peer
// protocol.
type Reserved struct {
	Provider tree.UUID `json:"Provider"`
	Class    string    `json:"Class"`
	Amount   int64     `json:"Amount"`
	// ID, User and Login are as in the claim's Item, and Start as in its Outlook.
	ID    string    `json:"ID,omitzero"`
	User  string    `json:"User,omitzero"`
	Login string    `json:"Login,omitzero"`
	Start tree.Time `json:"Start,omitzero"`
}

// Hosts selects the claims that may use some machines. The zero value selects all. Its JSON is part of the
// peer protocol.
type Hosts struct {
	// Below selects subtrees, and Patterns selects providers by name, as in path.Match.
	Below    []tree.UUID `json:"Below,omitzero"`
	Patterns []string    `json:"Patterns,omitzero"`
}

// reach reports whether a claim for the subtree of a provider may use a selected machine.
func (h *Hosts) reach(s *tree.State, below tree.UUID) bool {
	top, ok := s.Find(tree.ByUUID(below))
	if !ok || len(h.Below)+len(h.Patterns) == 0 {
		return true
	}
	related := top.Subtree()
	for p, ok := top.Parent(); ok; p, ok = p.Parent() {
		related = append(related, p)
	}
	return slices.ContainsFunc(related, func(p tree.Provider) bool {
		return slices.Contains(h.Below, p.UUID()) || isMachine(p) && slices.ContainsFunc(h.Patterns, func(pattern string) bool {
			ok, _ := path.Match(pattern, p.Name()) // an invalid pattern matches nothing
			return ok
		})
	})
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

// item describes an entry, without its position.
func (q *Queue) item(e *Entry) Item {
	choice, w := e.claim.choice, q.scheduler.explain(e)
	item := Item{
		ID: e.ticket.publicID(), Since: e.ticket.Since, Project: e.claim.project, User: e.claim.user, Login: choice.Details.Login, Command: choice.Details.Command,
		Amounts: e.claim.amounts, Below: e.claim.below(), Cause: w.Cause, Machine: w.Machine, Limit: w.Limit, Outlook: w.Outlook,
	}
	if len(choice.Names) > 0 {
		item.Name = choice.Names[0]
	}
	if choice.Request.GPUs != nil {
		item.Model = choice.Request.GPUs.Model
	}
	if e.group != nil {
		item.GPUTime = e.group.user.gpuTime
	}
	if w.Cause == ForRoom && len(q.withheld) > 0 {
		item.Withheld = q.withheldFrom(e.claim)
	}
	return item
}

// Fair reports whether the queue serves the user with the least recent GPU time first.
func (q *Queue) Fair() bool { return q.config.Fair && q.config.View().Tree.Rules() >= tree.RulesFifth }

// List returns the first limit claims of an owner for some hosts, in the queue's order, and the number of
// all of them. It omits claims that are being served, and those whose client seems to have left.
func (q *Queue) List(ctx context.Context, owner Owner, hosts Hosts, limit int) (items []Item, total int, err error) {
	var tickets []Ticket // of the items
	f := q.forecast.Load()
	err = q.do(ctx, func() {
		var entries []*Entry
		for e, w := range q.waiters {
			if !e.Skip && !w.request.NoWait {
				entries = append(entries, e)
			}
		}
		slices.SortFunc(entries, (*Entry).compare)
		s, reaches := q.config.View().Tree, map[tree.UUID]bool{}
		for i, e := range entries {
			below := e.claim.below()
			if _, known := reaches[below]; !known {
				reaches[below] = hosts.reach(s, below)
			}
			if !reaches[below] || !owner.Matches(e.claim.user, e.claim.choice.Details.Login) {
				continue
			}
			if total++; total <= limit {
				items, tickets = append(items, q.item(e)), append(tickets, e.ticket)
				items[total-1].Position = i + 1
			}
		}
		if len(items) > 0 && (f == nil || f.revision != s.Revision() || f.entryChanges != q.scheduler.entryChanges || time.Since(f.deadline) > forecastTTL) {
			f = q.scheduler.forecast(entries, s, q.config.Now())
		}
	})
	if len(items) > 0 && f.scheduler != nil {
		f.run(time.Now().Add(maxForecastTime))
		q.forecast.Store(f)
	}
	for i := range items {
		if item := &items[i]; item.Cause != ForTurn {
			item.Start = cmp.Or(item.Start, f.starts[tickets[i]])
		}
	}
	return items, total, err
}

// Reserved returns up to maxReserved of the free amounts that no claim can get from the queue now, except
// by backfill.
func (q *Queue) Reserved(ctx context.Context) (all []Reserved, err error) {
	add := func(e *Entry, a amount) {
		all = append(all, Reserved{a.provider, a.class, a.amount, e.ticket.publicID(), e.claim.user, e.claim.choice.Details.Login, q.scheduler.explain(e).Start})
	}
	err = q.do(ctx, func() {
		for _, w := range q.heldBack {
			if claim, ok := w.decision.Txn.Ops[0].(tree.Claim); ok && w.entry.group != nil {
				for _, consumer := range claim.Consumers {
					for _, a := range consumer.Allocations {
						add(w.entry, amount{a.Provider.UUID, a.Class, a.Amount})
					}
				}
			}
		}
		for _, res := range q.scheduler.inForce {
			for _, a := range res.idle {
				add(res.owner, a)
			}
		}
	})
	return all[:min(len(all), maxReserved)], err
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

func (q *Queue) cancelWaiter(c Cancellation) (*Item, error) {
	for _, w := range q.waiters {
		if w.inFlight || w.entry.ticket.publicID() != c.ID {
			continue
		}
		item := q.item(w.entry)
		if c.OwnOnly && (c.By == "" || item.User != c.By) {
			return nil, errs.New(errs.Forbidden, nil, "the waiting claim belongs to %s; ask them or an administrator to cancel it", cmp.Or(item.User, item.Login, "another user"))
		}
		if len(q.canceled) >= maxCancellations {
			return nil, errs.New(errs.Busy, nil, "too many waiting claims were canceled in the last %v; try again later", cancellationTTL)
		}
		ticket := canceledTicket{c.By, time.Now().Add(cancellationTTL)}
		q.canceled[w.entry.ticket.ID] = ticket
		if q.byTicket[w.origin] == w { // the client may not have received the issued ticket
			q.canceled[w.origin] = ticket
		}
		q.finish(w, ticket.response(w.entry.ticket))
		return &item, nil
	}
	return nil, nil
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
		return errs.New(errs.Deadline, ctx.Err(), "the queue of waiting claims did not respond in time")
	}
}
