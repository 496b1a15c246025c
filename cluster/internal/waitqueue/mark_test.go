package waitqueue

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// clearedWithin is how long the queue must be unused until the log certainly says so.
const clearedWithin = emptyFor + 2*sweepInterval

// A rigLog applies the entries of a rig's queues.
type rigLog struct {
	*rig
	mu      sync.Mutex
	entries int
	// before is called before each entry is applied, and can delay it or make it fail.
	before func(fsm.Entry) error
}

// withLog runs a test on a rig with a log. The queue has long been empty, and has no recent election.
func withLog(t *testing.T, test func(*testing.T, *rigLog)) {
	synctest.Test(t, func(t *testing.T) {
		l := &rigLog{rig: newRig(t)}
		l.append = l.write
		l.elect()
		time.Sleep(RebuildFor + clearedWithin)
		l.wantEntries(1)
		test(t, l)
	})
}

func (l *rigLog) write(entry []byte) error {
	l.mu.Lock()
	before := l.before
	l.mu.Unlock()
	if decoded, _ := fsm.DecodeEntry(entry); before != nil {
		if err := before(decoded); err != nil {
			return err
		}
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	m := fsm.NewDryRun(l.view.Load())
	_, err := m.Apply(m.View().Index+1, entry)
	l.view.Store(m.View())
	l.entries++
	return err
}

func (l *rigLog) intercept(before func(fsm.Entry) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.before = before
}

// wantEntries checks how many entries were written since its last call.
func (l *rigLog) wantEntries(want int) {
	l.t.Helper()
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.entries != want {
		l.t.Errorf("the queues have written %d entries, want %d", l.entries, want)
	}
	l.entries = 0
}

// wantPause elects a leader, and checks whether that waits for clients.
func (l *rigLog) wantPause(want bool, when string) {
	l.t.Helper()
	l.elect()
	if got := l.queue.Rebuilt() != nil; got != want {
		l.t.Fatalf("%s: the new leader pauses: %v, want %v", when, got, want)
	}
}

// block returns the holder of all GPUs, and a visitor that has yet to ask for one.
func (l *rigLog) block() (holder, ann *visitor) {
	holder = &visitor{rig: l.rig, user: "holder", gpus: 4}
	holder.want(true, "on an idle machine")
	return holder, &visitor{rig: l.rig, user: "ann", gpus: 1}
}

func TestGrantedClaimsCauseNoPause(t *testing.T) {
	withLog(t, func(t *testing.T, l *rigLog) {
		for range 3 {
			l.wantPause(false, "after claims that were granted")
			start := time.Now()
			for range 10 {
				v := &visitor{rig: l.rig, user: "ann", gpus: 1, timeout: time.Second}
				v.want(true, "on an idle machine")
				v.release()
			}
			if took := time.Since(start); took >= sweepInterval {
				t.Errorf("the claims took %v, want less than one sweep", took)
			}
			time.Sleep(time.Second)
		}
		l.wantEntries(0)
	})
}

// The node of a request that has waited for the election gives it a ticket from before the term.
func TestClaimFromDuringTheElectionStartsAtOnce(t *testing.T) {
	withLog(t, func(t *testing.T, l *rigLog) {
		ann := &visitor{rig: l.rig, user: "ann", gpus: 1, timeout: time.Second, leaves: true, ticket: Ticket{clusterNow(), gpuUUID(9)}.String()}
		time.Sleep(time.Millisecond)
		l.wantPause(false, "with an empty queue")
		start := time.Now()
		ann.want(false, "with its first request")
		ann.want(true, "with the new leader's ticket")
		if took := time.Since(start); took > sweepInterval/10 {
			t.Errorf("the claim took %v, want no wait for a sweep", took)
		}
		l.wantEntries(0)
	})
}

func TestBusyQueueBecomesEmpty(t *testing.T) {
	withLog(t, func(t *testing.T, l *rigLog) {
		holder, ann := l.block()
		stay(10*time.Second, ann)
		holder.release()
		ann.want(true, "after the release") // her place stays, in case she refuses the claim
		for end := time.Now().Add(clearedWithin); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			v := &visitor{rig: l.rig, user: "bob", gpus: 1, timeout: time.Second}
			v.want(true, "while GPUs are free")
			v.release()
		}
		l.wantEntries(2)
		l.wantPause(false, "after the last waiting claim was served")
	})
}

func TestWaitingResponseFollowsTheMark(t *testing.T) {
	withLog(t, func(_ *testing.T, l *rigLog) {
		_, ann := l.block()
		failures := 2
		l.intercept(func(fsm.Entry) error {
			time.Sleep(time.Second) // a slow disk
			if failures--; failures >= 0 {
				return errors.New("leadership is being transferred")
			}
			return nil
		})
		ann.want(false, "on a full machine")
		l.wantPause(true, "right after a Waiting response")
	})
}

func TestFailingMarkIsReportedOnceAndRetriedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failure, until := errors.New("the disk is full"), time.Now().Add(time.Minute)
		var attempts int
		var warnings [][]any
		q := &Queue{config: Config{
			Append: func([]byte) error {
				attempts++
				if time.Now().Before(until) {
					return failure
				}
				return nil
			},
			Warn: func(_ string, args ...any) { warnings = append(warnings, args) },
		}}
		q.markUsed()
		<-q.mark.committed
		if late := time.Since(until); attempts > 70 || late > maxMarkDelay {
			t.Errorf("got %d attempts, the last %v after the failures; want at most 70, and %v", attempts, late, maxMarkDelay)
		}
		if len(warnings) != 1 || warnings[0][1] != any(failure) {
			t.Errorf("got the warnings %v, want one with the error", warnings)
		}
	})
}

// No round leaves this claim waiting: the first proposes it, and the request times out while the next is throttled.
func TestClaimThatLostItsChoiceIsMarked(t *testing.T) {
	withLog(t, func(t *testing.T, l *rigLog) {
		request := (&visitor{rig: l.rig, user: "ann", gpus: 4}).request()
		request.Timeout = 450 * time.Millisecond
		choose := request.Choose
		request.Choose = func(in Input) (Decision, error) {
			d, err := choose(in)
			if d.Result != nil {
				return d, err
			}
			if in.View.Tree.NumConsumers() == 0 {
				time.Sleep(400 * time.Millisecond) // a slow search
			}
			d.Propose = func() (func(context.Context) (fsm.Result, error), error) {
				l.apply(d.Txn.Ops...) // as if another claim had been faster
				return func(context.Context) (fsm.Result, error) {
					return fsm.Result{Refused: &tree.Error{Code: tree.CodeCapacityExceeded}}, nil
				}, nil
			}
			return d, err
		}
		if result, waiting, err := l.queue.Wait(t.Context(), request); waiting == nil {
			t.Fatalf("got %v, %v; want a Waiting response", result.Refused, err)
		}
		l.wantPause(true, "right after a Waiting response")
	})
}

// A new leader responds to a first request with a ticket, before any round.
func TestTicketOfANewLeaderIsMarkedIfNothingFits(t *testing.T) {
	withLog(t, func(_ *testing.T, l *rigLog) {
		_, ann := l.block()
		l.wantPause(false, "before anybody waits")
		ann.leaves = true
		ann.want(false, "on a full machine")
		l.wantPause(true, "after the client has got its ticket")
	})
}

func TestPauseKeepsTheMark(t *testing.T) {
	withLog(t, func(_ *testing.T, l *rigLog) {
		_, ann := l.block()
		ann.want(false, "on a full machine")
		l.wantPause(true, "while a claim waits")
		time.Sleep(RebuildFor - sweepInterval)
		l.wantPause(true, "during the pause of the second leader")
		time.Sleep(RebuildFor + clearedWithin)
		l.wantPause(false, "after a pause in which nobody returned")
	})
}

func TestAbsentClientKeepsTheMark(t *testing.T) {
	for absence, pause := range map[time.Duration]bool{KeepPlaceFor: true, KeepPlaceFor + time.Minute: false} {
		withLog(t, func(_ *testing.T, l *rigLog) {
			_, ann := l.block()
			ann.want(false, "on a full machine")
			time.Sleep(absence)
			l.wantPause(pause, "after an absence of "+absence.String())
		})
	}
}

func TestDelayedReportOfAnEmptyQueueIsIgnored(t *testing.T) {
	withLog(t, func(_ *testing.T, l *rigLog) {
		holder, ann := l.block()
		ann.want(false, "on a full machine")
		holder.release()
		ann.want(true, "after the release")
		delayed := make(chan struct{})
		l.intercept(func(e fsm.Entry) error {
			if e.EmptyAt != 0 {
				<-delayed
			}
			return nil
		})
		time.Sleep(clearedWithin)
		(&visitor{rig: l.rig, user: "bob", gpus: 4}).want(false, "while one GPU is claimed")
		close(delayed)
		synctest.Wait()
		l.wantEntries(3)
		l.wantPause(true, "while a claim waits")
	})
}

func TestRefusalIsMarked(t *testing.T) {
	for _, delay := range []time.Duration{0, PollTimeout + clearedWithin} { // after that, only the device is withheld
		withLog(t, func(_ *testing.T, l *rigLog) {
			ann := &visitor{rig: l.rig, user: "ann", gpus: 4}
			ann.want(true, "on an idle machine")
			l.wantPause(false, "after a claim that was granted")
			l.intercept(func(fsm.Entry) error { time.Sleep(time.Second); return nil })
			ann.refuse()
			time.Sleep(delay)
			l.wantPause(true, delay.String()+" after a refusal")
		})
	}
}

// A leader that does not pause still can't know to which requests its predecessor has responded.
func TestLeaderWithoutPauseFirstIssuesATicket(t *testing.T) {
	withLog(t, func(t *testing.T, l *rigLog) {
		l.wantPause(false, "with an empty queue")
		time.Sleep(time.Second)
		ann := &visitor{rig: l.rig, user: "ann", gpus: 1, leaves: true}
		ann.want(false, "with a request that may be a late copy")
		if ann.last.Incomplete {
			t.Error("the response says that the queue is incomplete, want it complete")
		}
		ann.want(true, "with the new leader's ticket")
	})
}
