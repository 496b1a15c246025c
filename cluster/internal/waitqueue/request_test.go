package waitqueue

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

func codeOfError(err error) (code errs.Code) {
	if e, ok := errors.AsType[*errs.Error](err); ok {
		return e.Code
	}
	return code
}

// Nothing serves these queues, so only a stop or a deadline can end a call.
func TestCallsEndWithTheQueueOrTheirContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := newRig(t).queue.config
		stopped := New(config)
		stopped.stop()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for want, c := range map[errs.Code]struct {
			q   *Queue
			ctx context.Context
		}{errs.NoLeader: {stopped, t.Context()}, errs.Deadline: {New(config), ended}} {
			_, _, waitErr := c.q.Wait(c.ctx, Request{})
			_, queryErr := query(c.ctx, c.q, func() (int, error) { return 0, nil })
			_, receiveErr := receive(c.ctx, c.q, make(chan int))
			for name, err := range map[string]error{"Wait": waitErr, "query": queryErr, "receive": receiveErr} {
				if codeOfError(err) != want {
					t.Errorf("%s returned %v, want the code %v", name, err, want)
				}
			}
		}
	})
}

// A client that is told NoLeader tries again, which would double a claim that is already in the log.
func TestStopTellsWhetherAClaimMayExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(newRig(t).queue.config)
		wanted := map[*call]errs.Code{}
		for s, want := range map[state]errs.Code{polling: errs.NoLeader, proposed: errs.OutcomeUnknown} {
			w := &waitingClaim{state: s, calls: []*call{{done: make(chan response, 1)}, {done: make(chan response, 1)}}}
			q.waiting.byEntry[&scheduler.Entry{}], wanted[w.calls[0]], wanted[w.calls[1]] = w, want, want
		}
		q.stop()
		for c, want := range wanted {
			if err := (<-c.done).err; codeOfError(err) != want {
				t.Errorf("got %v, want the code %v", err, want)
			}
		}
	})
}

// onQueue runs f on the queue's goroutine.
func (r *rig) onQueue(f func(q *Queue)) {
	if err := r.queue.do(r.t.Context(), func() { f(r.queue) }); err != nil {
		r.t.Fatal(err)
	}
}

func TestForecastIsCurrentUntilAnyChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := timedLine(t)
		ann.onQueue(func(q *Queue) {
			latest, dirty := q.forecasts.latest, q.rounds.dirty
			for name, change := range map[string]func(*forecast){
				"nothing": func(*forecast) {}, "a round": func(f *forecast) { f.round-- }, "a write": func(f *forecast) { f.revision-- },
				"an event": func(*forecast) { q.rounds.dirty = true }, "its removal": func(f *forecast) { f.Forecast = nil },
			} {
				q.forecasts.latest, q.rounds.dirty = forecast{Forecast: latest.Forecast, round: q.rounds.count, revision: ann.view.Load().Tree.Revision()}, false
				change(&q.forecasts.latest)
				if got := q.hasCurrentForecast(); got != (name == "nothing") {
					t.Errorf("after %s, the forecast is current: %t, want %t", name, got, !got)
				}
			}
			q.forecasts.latest, q.rounds.dirty = latest, dirty
		})
	})
}

func TestClaimsWithoutForecastAreListedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := timedLine(t)
		var old forecast
		ann.onQueue(func(q *Queue) { old = q.forecasts.latest })
		want := []string{"ann", "bob", "cyd", "dan", "eva", "fay"}
		for _, user := range want[2:] {
			(&visitor{rig: ann.rig, user: user, gpus: 1}).want(false, "behind bob")
		}
		var got []string
		ann.onQueue(func(q *Queue) {
			q.forecasts.latest.Forecast = old.Forecast
			for _, w := range q.inOrder() {
				got = append(got, w.entry.Claim().User())
			}
		})
		if !slices.Equal(got, want) {
			t.Errorf("got the order %v, want %v", got, want)
		}
	})
}

// A listing must not get a forecast that began before it, and a proposed claim must not be told that it waits.
func TestPublishKeepsReadersThatItCannotServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := timedLine(t)
		done := make(chan struct{})
		ann.onQueue(func(q *Queue) {
			c := &call{waiting: &waitingClaim{state: proposed}}
			q.forecasts.readers = []reader{{call: &call{}}, {call: c}, {after: q.forecasts.begun, done: done}}
			q.publish(q.forecasts.latest)
			if due := slices.Contains(q.rounds.due, c); !due || len(q.forecasts.readers) != 1 {
				t.Errorf("the proposed call is due: %t, and %d readers remain; want true and 1", due, len(q.forecasts.readers))
			}
			q.rounds.due = nil
		})
		synctest.Wait()
		select {
		case <-done:
		default:
			t.Error("the listing still waits, want it served by the next forecast")
		}
	})
}

func TestRejectedExtensionDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := timedLine(t)
		for range 2 { // the second needs the semaphore back
			if delays, err := ann.queue.Delays(t.Context(), Extension{Consumer: tree.UUID{9}, Lease: 30}); delays != nil || err != nil {
				t.Errorf("Delays() = %+v, %v; want none", delays, err)
			}
		}
	})
}
