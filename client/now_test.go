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
			if h.end != step.want {
				t.Errorf("%s: the job ends after %v, want %v", step.name, h.end, step.want)
			}
		}
	})
}

// A holder that can't write its end back after a restore must not overwrite an end that somebody sets meanwhile.
func TestHeldGivesUpUnsavedEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		h := &Held{c: &Client{renewer: newRenewer()}, end: 4 * time.Hour, restored: true}
		h.ends.add(time.Hour, time.Hour)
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
			if h.end != step.end || h.endUnsaved != step.unsaved {
				t.Errorf("after %s: got the end %v, unsaved: %t; want %v, %t", step.name, h.end, h.endUnsaved, step.end, step.unsaved)
			}
		}
	})
}

// A job was extended from one hour to four. It returns to a restored cluster, whose end it has to judge.
func TestHeldTellsBackupsEndFromNewOne(t *testing.T) {
	for stored, want := range map[time.Duration]time.Duration{time.Hour: 4 * time.Hour, 2 * time.Hour: 2 * time.Hour, 5 * time.Hour: 5 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			h := &Held{c: &Client{renewer: newRenewer()}}
			renew := func(until time.Duration) {
				h.adopt(claimState{now: start, hold: &Hold{LeaseSeconds: 30, Until: new(start.Add(until))}})
			}
			renew(time.Hour)
			renew(4 * time.Hour)
			h.restored = true
			renew(stored)
			if h.end != want {
				t.Errorf("with the stored end %v: got the end %v, want %v", stored, h.end, want)
			}
		})
	}
}

// The backup's end is a former one, also if the restored cluster's time differs from its predecessor's.
func TestHeldKnowsBackupsEndByAnyClock(t *testing.T) {
	for _, offset := range []time.Duration{-time.Minute, -2 * time.Second, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			h := &Held{c: &Client{renewer: newRenewer()}}
			renew := func(offset, until time.Duration) {
				hold := &Hold{LeaseSeconds: 30, Until: new(start.Add(until))}
				h.adopt(claimState{now: time.Now().Add(offset), sent: time.Since(start), hold: hold})
			}
			renew(0, time.Hour)
			renew(0, 4*time.Hour)
			time.Sleep(10 * time.Minute)
			h.restored = true
			for range 2 {
				renew(offset, time.Hour)
				if h.end != 4*time.Hour || !h.endUnsaved {
					t.Fatalf("with the time off by %v: got the end %v, unsaved: %t; want 4h, true", offset, h.end, h.endUnsaved)
				}
			}
		})
	}
}
