package client

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestNowFollowsTheCluster(t *testing.T) {
	theirs := time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(wire.HeaderTime, strconv.FormatInt(theirs.UnixMilli(), 10))
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()
	c, err := New([]string{server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	start := time.Now()
	if _, err := c.Consumer(t.Context(), "cccccccc-0000-4000-8000-000000000001"); err != nil {
		t.Fatal(err)
	}
	if got := c.Now(); got.Before(theirs) || got.Sub(theirs) > time.Since(start) {
		t.Errorf("Now is %v, want %v", got, theirs)
	}
}

// A job's end moves when the stored end does, but not when only the cluster time jumps.
func TestHeldIgnoresTimeJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, start := &Held{c: &Client{renewer: &renewer{start: time.Now(), suspended: func() time.Duration { return 0 }}}}, time.Now()
		for _, step := range []struct {
			name             string
			now, until, want time.Duration
		}{
			{"first renewal", 0, 4 * time.Hour, 4 * time.Hour},
			{"boot with a clock that is ahead", 8 * time.Hour, 4 * time.Hour, 4 * time.Hour},
			{"correction", 0, 4 * time.Hour, 4 * time.Hour},
			{"boot with a clock that is behind", -8 * time.Hour, 4 * time.Hour, 4 * time.Hour},
			{"second correction", 0, 4 * time.Hour, 4 * time.Hour},
			{"extended", 0, 5 * time.Hour, 5 * time.Hour},
			{"shortened", 0, time.Hour, time.Hour},
		} {
			for range 2 { // the first response after a jump is ignored
				time.Sleep(jumpDelay)
				h.adopt(claimState{now: time.Now().Add(step.now), sent: time.Since(start), hold: &wire.Hold{LeaseSeconds: 30, Until: new(start.Add(step.until))}})
			}
			if h.end.at != step.want {
				t.Errorf("%s: the job ends after %v, want %v", step.name, h.end.at, step.want)
			}
		}
	})
}

// A holder that can't write its end back after a restore must not overwrite an end that somebody sets meanwhile.
func TestHeldGivesUpUnsavedEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		h := &Held{c: &Client{renewer: newRenewer()}, end: holdEnd{at: 4 * time.Hour}, restored: true}
		for _, step := range []struct {
			name            string
			now, until, end time.Duration
			unsaved         bool
		}{
			{"the backup's end", 0, time.Hour, 4 * time.Hour, true},
			{"the same again", 0, time.Hour, 4 * time.Hour, true},
			{"a correction of the time", -time.Minute, time.Hour - time.Minute, 4 * time.Hour, true},
			{"a new end", -time.Minute, 2*time.Hour - time.Minute, 2 * time.Hour, false},
		} {
			h.adopt(claimState{now: start.Add(step.now), hold: &Hold{LeaseSeconds: 30, Until: new(start.Add(step.until))}})
			if h.end.at != step.end || h.endUnsaved() != step.unsaved {
				t.Errorf("after %s: got the end %v, unsaved: %t; want %v, %t", step.name, h.end.at, h.endUnsaved(), step.end, step.unsaved)
			}
		}
	})
}

// A job knows an end in four hours, from revision 20. It returns to a restored cluster, whose end it has to judge.
func TestHeldTellsBackupsEndFromNewOne(t *testing.T) {
	const own, stored = 4 * time.Hour, 2 * time.Hour
	for _, test := range []struct {
		name     string
		restored []claimState
		want     time.Duration
	}{
		{"an older end, which the job has never seen", []claimState{{revision: 15, resumableFrom: 1000}}, own},
		{"a newer end in the backup", []claimState{{revision: 25, resumableFrom: 1000}}, stored},
		{"an end from after the restore", []claimState{{revision: 1005, resumableFrom: 1000}}, stored},
		{"an end from after a second restore", []claimState{{revision: 18, resumableFrom: 16}}, stored},
		{"an older end, resumed", []claimState{{revision: 15, resumableFrom: 1000, resumable: true}, {revision: 1005, resumableFrom: 1000}}, own},
		{"a newer end, resumed", []claimState{{revision: 1002, resumableFrom: 1000, resumable: true}, {revision: 1005, resumableFrom: 1000}}, stored},
		{"a node of an earlier version", []claimState{{}}, own},
	} {
		for _, watched := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				h := &Held{c: &Client{renewer: newRenewer()}, watched: watched, repairing: true}
				renew := func(s claimState, until time.Duration) {
					s.now = start
					if !s.resumable {
						s.hold = &Hold{Until: new(start.Add(until))}
					}
					h.update(t.Context(), s, 0)
				}
				renew(claimState{revision: 20}, own)
				h.restored = true
				for _, s := range test.restored {
					renew(s, stored)
				}
				if h.end.at != test.want || h.endUnsaved() != (test.want == own) {
					t.Errorf("%s, watched: %t: got the end %v, unsaved: %t; want %v, and only the job's own end unsaved", test.name, watched, h.end.at, h.endUnsaved(), test.want)
				}
			})
		}
	}
}
