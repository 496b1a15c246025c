package replica

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/internal/witness"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

func TestReaderWaitsForItsIndex(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		want := leader.write() + 2
		done := make(chan error, 2)
		go func() { done <- leader.Wait(t.Context(), want) }()
		go func() { _, err := leader.CaughtUp(t.Context(), want); done <- err }()
		synctest.Wait()
		for _, wantDone := range []int{0, 2} {
			index := leader.write()
			synctest.Wait()
			if len(done) != wantDone {
				t.Fatalf("at index %d, %d readers of index %d have returned, want %d", index, len(done), want, wantDone)
			}
		}
		must(t, errors.Join(<-done, <-done))
		leader.awaitIndex(want) // an index that is applied needs no further entry
	})
}

func TestAbandonedWaitFails(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		next := leader.write() + 1
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := leader.Wait(ctx, next); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Wait() = %v, want %v", err, context.DeadlineExceeded)
		}
		_, err := leader.CaughtUp(ctx, next)
		wantCode(t, "CaughtUp()", err, errs.NotReady)
		leader.Stop(ErrClosed)
		if err := leader.Wait(t.Context(), next); !errors.Is(err, ErrStopped) {
			t.Errorf("Wait() on a stopped node = %v, want %v", err, ErrStopped)
		}
	})
}

// A snapshot may lower the index after a reader was woken.
func TestWokenReaderGetsNoOlderState(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		index := leader.write()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go func() {
			synctest.Wait()
			leader.applied.mu.Lock()
			defer leader.applied.mu.Unlock()
			for waiter := range leader.applied.waiters {
				close(waiter)
			}
			clear(leader.applied.waiters)
		}()
		_, err := leader.CaughtUp(ctx, index+1)
		wantCode(t, "CaughtUp()", err, errs.NotReady)
		leader.applied.reset(index - 1)
		if err := leader.Wait(ctx, index); err == nil {
			t.Error("Wait() for an index after the snapshot = nil, want an error")
		}
	})
}

func TestAppliedEntryHasReachedHookAndFeed(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		index := leader.addUser()
		if got := leader.lastHooked.Load(); got != index {
			t.Errorf("Hooks.Applied has seen index %d, want %d", got, index)
		}
		if page, err := leader.Feed().After(index - 1); len(page.Entries) != 1 {
			t.Errorf("the feed has %d entries (%v), want 1", len(page.Entries), err)
		}
	})
}

func TestSnapshotWakesReadersAndRestartsFeed(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		follower := leader.addNonvoter("b")
		follower.shutDown()
		leader.write()
		time.Sleep(time.Second) // Raft has built the message that it repeats
		index := leader.addUser()
		must(t, leader.Snapshot())
		follower.restart()
		follower.awaitIndex(index)
		if got := follower.restores.Load(); got != 1 {
			t.Errorf("got %d calls of Hooks.Restored, want 1", got)
		}
		if _, err := follower.Feed().After(index - 1); !errors.Is(err, feed.ErrGone) {
			t.Errorf("reading the feed across the snapshot: got %v, want %v", err, feed.ErrGone)
		}
	})
}

// Too low a report looks like a rollback, and too high a report hides one.
func TestRemembersEndOfLogOrSnapshot(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		check := func(name string, index uint64) {
			t.Helper()
			var got witness.Report
			must(t, leader.RemembersNow(&got))
			if want := (witness.Report{Term: leader.CurrentTerm(), LastTerm: leader.CurrentTerm(), LastIndex: index}); got != want {
				t.Errorf("with %s: got %+v, want %+v", name, got, want)
			}
		}
		index := leader.write()
		check("a log", index)
		must(t, leader.Snapshot())
		check("only a snapshot", index)
		check("both", leader.write())
	})
}

// A node that saw no users would let anybody in.
func TestUsersCountBeforeTheyAreApplied(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.write()
		leader.restart()
		if leader.HasStoredUsers() {
			t.Error("HasStoredUsers() without users = true, want false")
		}
		leader.awaitIndex(leader.LastIndex())
		leader.addUser()
		if !leader.HasStoredUsers() {
			t.Error("HasStoredUsers() = false, want true")
		}
		leader.restart()
		if !leader.HasStoredUsers() {
			t.Error("HasStoredUsers() before the log is applied = false, want true")
		}
	})
}

func TestLoggedViewFollowsLogAndChangesNothing(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		index := leader.addUser()
		leader.restart()
		for _, wantUsers := range []int{1, 0} {
			view, err := leader.LoggedView()
			must(t, err)
			if got := view.Tree.NumUsers(); got != wantUsers {
				t.Errorf("LoggedView() has %d users, want %d", got, wantUsers)
			}
			must(t, leader.store.DeleteRange(index, index))
		}
		if got := leader.View().Index; got != 0 {
			t.Errorf("the replica has applied index %d, want nothing", got)
		}
	})
}

func TestNewestTimeIncludesUnappliedEntries(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.write()
		if _, err := leader.Append(fsm.EncodeQueueUsed())(); err != nil { // which has no time
			t.Fatal(err)
		}
		leader.addNonvoter("b")
		leader.restart()
		if got, want := leader.NewestTime(), tree.Time(entryTime); got != want {
			t.Errorf("NewestTime() = %d, want %d", got, want)
		}
	})
}

func TestConfirmedLeaderAnnouncesOnlyCommittedEntries(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		b, c := leader.addVoter("b"), leader.addNonvoter("c")
		leader.Confirm(leader.awaitTerm(), leader.CurrentTerm())
		want := leader.write()
		b.isolate()
		leader.Append(fsm.EncodeBatch(entryTime, nil))
		synctest.Wait()
		leader.AwaitCommits()
		time.Sleep(2 * CommitIndexDelay)
		if got := c.View().Index; got != want {
			t.Errorf("the non-voter has applied index %d, want %d", got, want)
		}
		if got := leader.CommitIndex(); got != want {
			t.Errorf("CommitIndex() = %d, want %d", got, want)
		}
	})
}

func TestNewServerRemembersNothing(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		got := witness.Report{Term: 3, LastTerm: 3, LastIndex: 9}
		must(t, startServer(t, leader.network, "b").Remembers(&got))
		if got != (witness.Report{}) {
			t.Errorf("got %+v, want no term and no entry", got)
		}
	})
}

// The node could never catch up, because the leader would send the same snapshot again.
func TestUnloadableSnapshotStopsNode(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		err := fsmAdapter{leader.Replica}.Restore(io.NopCloser(strings.NewReader("no snapshot of any version")))
		wantCode(t, "Restore()", err, errs.Internal)
		wantCode(t, "Failure()", leader.Failure(), errs.Internal)
	})
}
