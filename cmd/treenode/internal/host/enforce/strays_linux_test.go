package enforce

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
)

// A stray that stays outside, as under a guard of an earlier release, causes one warning and few requests.
func TestStrayThatStaysOutside(t *testing.T) {
	for movable, wantRequests := range map[bool]int{true: quickAttempts, false: 0} {
		var stderr strings.Builder
		w := &strayWatcher{runDir: t.TempDir(), stderr: &stderr}
		requests := 0
		for range 3 * quickAttempts {
			w.askForReturn(t.Context(), []guard.Member{{PID: 7, Name: "uv", Stray: true, Movable: movable}})
			if w.response != nil {
				requests++
				w.failure, w.response = <-w.response, nil
			}
		}
		if requests != wantRequests || strings.Count(stderr.String(), `warning: process 7 ("uv") has left`) != 1 {
			t.Errorf("movable = %v: got %d requests and %q, want %d and one warning", movable, requests, &stderr, wantRequests)
		}
	}
}

func TestMovingStraysBackNeedsNoCluster(t *testing.T) {
	a := startAgent(t)
	if _, err := call(t.Context(), a.RunDir, request{Op: guard.OpReturn, Claim: "11111111-1111-4111-8111-111111111111"}, 0); err != nil {
		t.Errorf("got %v, want the response of a guard that has the job's scope", err)
	}
}

func TestWhenStraysAreAskedBack(t *testing.T) {
	fresh, old, foreign := guard.Member{PID: 1, Movable: true}, guard.Member{PID: 2, Movable: true}, guard.Member{PID: 3}
	for name, test := range map[string]struct {
		strays  []guard.Member
		failure error
		elapsed time.Duration // since the last request
		want    bool
	}{
		"a new one among others":    {strays: []guard.Member{old, fresh, {PID: 4}}, want: true},
		"an old one, too early":     {strays: []guard.Member{old, foreign}},
		"an old one among others":   {strays: []guard.Member{old, foreign}, elapsed: returnInterval, want: true},
		"none that can be moved":    {strays: []guard.Member{foreign}, elapsed: returnInterval},
		"none, but after a failure": {failure: errOff, elapsed: returnInterval, want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &strayWatcher{stderr: io.Discard, failure: test.failure, askedAt: time.Now().Add(-test.elapsed)}
			w.attempts = map[int]int{old.PID: quickAttempts, foreign.PID: quickAttempts}
			if w.askForReturn(t.Context(), test.strays); (w.response != nil) != test.want {
				t.Errorf("%s: got a request: %t, want %t", name, w.response != nil, test.want)
			}
		})
	}
}
