package propose

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A full queue says nothing about the claim, so the caller may try again.
func TestQueueLongSearch(t *testing.T) {
	quick, req := &searcher{slowQueue: make(chan *chooseRequest, 1)}, &chooseRequest{ctx: t.Context()}
	if err := quick.queueLongSearch(req, candidates.ErrTooHard); err != nil {
		t.Fatalf("with room in the queue: got %v, want no error", err)
	}
	wantCode(t, quick.queueLongSearch(req, candidates.ErrTooHard), errs.Busy)
	wantCode(t, new(searcher).queueLongSearch(req, candidates.ErrTooHard), errs.TooLarge) // final: a retry would fail too
}

// delayingContext makes a search take time in virtual time: each call of Err takes delay.
type delayingContext struct {
	context.Context //nolint:containedctx // it wraps the context
	delay           time.Duration
}

func (c delayingContext) Err() error {
	time.Sleep(c.delay)
	return c.Context.Err()
}

// searchPool lets s search a pool of ten ids for a number of consumers.
func searchPool(ctx context.Context, t *testing.T, s *searcher, consumers int) error {
	t.Helper()
	return searchPoolFor(t, s, &chooseRequest{ctx: ctx}, consumers)
}

func searchPoolFor(t *testing.T, s *searcher, req *chooseRequest, consumers int) error {
	t.Helper()
	ops := []tree.Op{tree.CreateProvider{UUID: tree.UUID{1}, Name: "pool"}}
	for i := range byte(10) {
		name := fmt.Sprint("id-", i)
		one := tree.InventoryOf{Class: "IPV4_ADDRESS", Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
		ops = append(ops,
			tree.CreateProvider{UUID: tree.UUID{2, i}, Name: name, Parent: tree.ByName("pool")},
			tree.SetInventories{Provider: tree.ByName(name), Inventories: []tree.InventoryOf{one}})
	}
	state, _, err := tree.New().Apply(1, tree.Txn{Ops: ops}, nil)
	if err != nil {
		t.Fatal(err)
	}
	group := candidates.Group{Resources: []candidates.Resource{{Class: "IPV4_ADDRESS", Amount: 1}}}
	q := &SchedulingRequest{RequestID: tree.UUID{6: 0x70, 8: 0x80}, Choice: candidates.Choice{Request: candidates.Request{Groups: []candidates.Group{group}, Nested: true, Rules: candidates.OneMachine}}}
	for i := range byte(consumers) {
		q.Choice.Consumers = append(q.Choice.Consumers, tree.ConsumerClaim{Consumer: tree.UUID{3, i}, Project: "p", User: "u"})
	}
	req.question = q
	chosen, err := s.search(req, fsm.New(nil).View(), state, 2, new(candidates.Chooser))
	if chosen.Result != nil {
		t.Fatalf("got the result %+v, want a choice or an error", chosen.Result)
	}
	return err
}

func TestSlowSearchLeavesMainQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quick := &searcher{slowQueue: make(chan *chooseRequest)}
		slowly := delayingContext{t.Context(), quickSearchTimeout / 4}
		want := func(what string, got, want error) {
			t.Helper()
			if !errors.Is(got, want) {
				t.Errorf("%s: got %v, want %v", what, got, want)
			}
		}
		want("a slow search on the slow queue", searchPool(slowly, t, new(searcher), 10), nil)
		want("a slow search on the main queue", searchPool(slowly, t, quick, 10), candidates.ErrTooHard)
		want("its repetition", searchPool(t.Context(), t, quick, 10), candidates.ErrTooHard)
		want("the same request for one consumer", searchPool(t.Context(), t, quick, 1), nil)
		time.Sleep(slowRequestMemory)
		want("a later repetition", searchPool(t.Context(), t, quick, 10), nil)
	})
}

func TestSearchEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for name, s := range map[string]*searcher{"main": {slowQueue: make(chan *chooseRequest, 1)}, "slow": {}} {
			err := searchPool(ended, t, s, 10)
			if !errors.Is(err, candidates.ErrTooHard) {
				t.Errorf("%s queue: got %v, want ErrTooHard", name, err)
			}
			wantCode(t, s.queueLongSearch(&chooseRequest{ctx: ended}, err), errs.Deadline)
			if err := searchPool(t.Context(), t, s, 10); err != nil {
				t.Errorf("%s queue: the next caller got %v, want no error", name, err)
			}
		}
	})
}

// Fast claims take the id that a slow search has chosen, for as long as it runs beside them.
func TestOvertakenRequestReturnsToMainQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		main := make(chan *chooseRequest, 2)
		slow, quick := &searcher{mainQueue: main}, &searcher{slowQueue: make(chan *chooseRequest)}
		req := &chooseRequest{ctx: delayingContext{t.Context(), quickSearchTimeout}}
		for ; req.attempts < maxChooseAttempts; req.attempts++ {
			if got, want := slow.returnToMainQueue(req), req.attempts == maxSlowConflicts; got != want {
				t.Errorf("after %d conflicts: got returned = %t, want %t", req.attempts, got, want)
			}
		}
		if err := searchPoolFor(t, quick, <-main, 10); err != nil {
			t.Errorf("on the main queue: got %v, want a choice, although the search is slow", err)
		}
	})
}
