package api

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/transport/policy"
)

// Watches with a backlog share the node's bandwidth, however long it was idle. A small write does not wait
// for them.
func TestWatchesShareBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const watches, chunks = 10, 10
		s := newTestServer(t, newNode(), Config{})
		s.pacer = &watchPacer{bytesPerSecond: watches * chunks * watchChunkBytes}
		send := func(n int) {
			received := httptest.NewRecorder()
			c := &call{s: s, r: httptest.NewRequest(http.MethodGet, "/v1/watch", nil), out: &responseWriter{ResponseWriter: received}, action: policy.ReadProviders}
			w := &watcher{c: c, caller: c.newRecheck(), conn: http.NewResponseController(received)}
			if err := w.send(make([]byte, n)); err != nil || received.Body.Len() != n {
				t.Errorf("%d of %d bytes were sent: %v", received.Body.Len(), n, err)
			}
		}
		for range 2 {
			start := time.Now()
			var all sync.WaitGroup
			for range watches {
				all.Go(func() { send(chunks * watchChunkBytes) })
			}
			synctest.Wait()
			if send(maxUnpacedBytes); time.Since(start) != 0 {
				t.Errorf("a small write waited for %v", time.Since(start))
			}
			all.Wait()
			if took := time.Since(start); took < 950*time.Millisecond || took > time.Second {
				t.Errorf("a second's worth of bytes took %v of virtual time", took)
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestHubPause(t *testing.T) {
	for _, c := range []struct {
		name           string
		woken, changes int
		caughtUp       bool
		want           time.Duration
	}{
		{"a lone change", 300, 1, true, 30 * time.Millisecond},
		{"some load", 300, 8, true, 120 * time.Millisecond},
		{"full load", 1000, 1000, true, maxBusyPause},
		{"full load, one watch", 1, 1000, true, 800 * time.Microsecond},
		{"the hub is behind", 300, 1000, false, 30 * time.Millisecond},
		{"the most watches", 4000, 1000, true, 400 * time.Millisecond},
	} {
		page := feed.Page{Entries: []feed.Entry{{Results: make([]fsm.Result, c.changes)}}}
		if got := hubPause(c.woken, page, c.caughtUp); got != c.want {
			t.Errorf("%s: the pause is %v, want %v", c.name, got, c.want)
		}
	}
}

// Watches that get less bandwidth than they need fall behind without missing a change, and do not delay a
// shutdown until they have caught up.
func TestPacedWatchesFallBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const changes = 1500
		ending := make(chan struct{})
		s := newTestServer(t, newNode(), Config{Ending: ending})
		s.pacer.bytesPerSecond = watchChunkBytes / 2
		live := startWatch(t, s, "objects=true")
		synctest.Wait()
		first, _ := live.read(t)
		live.hold <- struct{}{} // let a backlog form
		for i := range changes {
			if status, resp := doRequest(t, s, "POST", "/v1/providers", fmt.Sprintf(`{"name": "host-%d"}`, i)); status >= 300 {
				t.Fatal(resp)
			}
			time.Sleep(time.Millisecond)
		}
		live.resume()
		synctest.Wait()
		live.mu.Lock()
		early := bytes.Count(live.text.Bytes(), []byte(`"change":`))
		live.mu.Unlock()
		late := startWatch(t, s, "objects=true&after="+first)
		time.Sleep(2 * time.Minute)
		_, all := live.read(t)
		if _, again := late.read(t); early == changes || len(all) != changes || !slices.Equal(all, again) {
			t.Errorf("of %d changes, a watch got %d at once and %d in the end, and a late watch %d", changes, early, len(all), len(again))
		}

		last := startWatch(t, s, "objects=true&after="+first)
		synctest.Wait()
		close(ending)
		time.Sleep(2 * time.Minute)
		if _, got := last.read(t); len(got) == changes || len(s.watchSlots) > 0 {
			t.Errorf("after the shutdown, a watch had %d changes and %d were open", len(got), len(s.watchSlots))
		}
	})
}
