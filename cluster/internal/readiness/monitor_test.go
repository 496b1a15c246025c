package readiness

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
)

func TestUnready(t *testing.T) {
	// A history returns a node's progress at a given second.
	type history func(second uint64) Progress
	at := func(last, applied uint64) history {
		return func(uint64) Progress { return Progress{Last: last, Applied: applied} }
	}
	change := func(before history, when uint64, after history) history {
		return func(second uint64) Progress {
			if second < when {
				return before(second)
			}
			return after(second)
		}
	}
	unknown := at(0, 0)
	snapshot := func(second uint64) Progress { return Progress{SnapshotBytes: int64(second / 20)} }
	for _, c := range []struct {
		name                 string
		own, leader          history
		readsFailFor, askAt  int // in seconds
		isUnready, isStalled bool
	}{
		{"idle", at(5, 5), at(5, 5), 0, 99, false, false},
		{"first entry after a long pause", at(5, 5), change(at(5, 5), 90, at(6, 5)), 0, 99, false, false},
		{"one entry behind for 29 s", at(5, 5), at(6, 6), 999, 29, true, false},
		{"one entry behind for 31 s", at(5, 5), at(6, 6), 999, 31, true, true},
		{"nothing commits", at(5, 5), at(6, 5), 0, 31, true, true},
		{"longer log of an earlier term", at(9, 5), at(6, 6), 999, 31, true, true},
		{"leader stops responding", at(5, 5), change(at(6, 6), 9, unknown), 999, 31, true, true},
		{"unknown progress", at(5, 5), unknown, 999, 99, true, false},
		{"slow snapshot", snapshot, at(6, 6), 999, 99, true, false},
		{"election", at(5, 5), unknown, 999, 9, false, false},
		{"just recovered", change(at(5, 5), 41, at(6, 6)), at(6, 6), 41, 41, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				second := func() uint64 { return uint64(time.Since(start).Seconds()) }
				m := &Monitor{
					Own:    func() Progress { return c.own(second()) },
					Leader: func() Progress { return c.leader(second()) },
					Read: func(ctx context.Context) error {
						select {
						case <-time.After(time.Duration(c.readsFailFor)*time.Second - time.Since(start)):
						case <-t.Context().Done():
						case <-ctx.Done():
						}
						return ctx.Err()
					},
				}
				m.Start(t.Context().Done())
				time.Sleep(time.Duration(c.askAt) * time.Second) // virtual time
				synctest.Wait()
				if reason, stalled := m.Unready(); (reason != "") != c.isUnready || stalled != c.isStalled {
					t.Errorf("got reason %q, stalled %v; want unready %v, stalled %v", reason, stalled, c.isUnready, c.isStalled)
				}
			})
		})
	}
}

func TestCutOff(t *testing.T) {
	const never = 999
	for _, c := range []struct {
		name string
		// Reads fail because the node lags until lagsUntil, and then for lack of a leader. All are in seconds.
		lagsUntil, leaderlessUntil, askAt int
		want                              bool
	}{
		{"election", 0, never, 9, false},
		{"no leader for long", 0, never, 13, true},
		{"leader is back", 0, 30, 33, false},
		{"lagging for long", never, never, 99, false},
		{"election after lagging", 60, never, 65, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				noProgress := func() Progress { return Progress{} }
				m := &Monitor{Own: noProgress, Leader: noProgress, Read: func(context.Context) error {
					switch second := int(time.Since(start).Seconds()); {
					case second < c.lagsUntil:
						return errs.New(errs.NotReady, nil, "catching up")
					case second < c.leaderlessUntil:
						return errs.New(errs.NoLeader, nil, "no leader")
					}
					return nil
				}}
				m.Start(t.Context().Done())
				time.Sleep(time.Duration(c.askAt) * time.Second) // virtual time
				if got := m.CutOff(); got != c.want {
					t.Errorf("got CutOff %v, want %v", got, c.want)
				}
			})
		})
	}
}
