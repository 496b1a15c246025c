package client

import (
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestClusterCountsAsReplaced(t *testing.T) {
	c, err := New([]string{"a:1", "b:1", "c:1", "d:1"})
	if err != nil {
		t.Fatal(err)
	}
	// Each endpoint is of another cluster (o), down (-), without a leader (n, l) or busy (b).
	responses := map[rune]failure{
		'o': {status: 409, err: &wire.Error{Code: wire.CodeClusterMismatch}},
		'-': {err: &wire.Error{Code: wire.CodeNotReady}},
		'n': {status: 503, err: &wire.Error{Code: wire.CodeNoLeader}},
		'l': {status: 503, err: &wire.Error{Code: wire.CodeNoLeader}, learned: true},
		'b': {status: 503, err: &wire.Error{Code: wire.CodeBusy}, learned: true},
	}
	for letters, want := range map[string]bool{"oooo": true, "o-oo": true, "oo--": false, "ooon": false, "oool": true, "ooob": false, "----": false} {
		k := &call{client: c}
		for i, letter := range letters {
			f := responses[letter]
			f.endpoint = c.endpoints.configured()[i]
			k.failures = append(k.failures, &f)
		}
		if got := k.clusterReplaced(); got != want {
			t.Errorf("responses %s: got replaced = %t, want %t", letters, got, want)
		}
	}
}

func TestBackoffStaysWithinItsLimits(t *testing.T) {
	c := takes(0).connect(t)
	k := &call{client: c, last: &failure{}}
	for i := range 100 { // enough for an unchecked shift to overflow
		if got := k.backoff(nil); got <= 0 || got > c.maxBackoff {
			t.Fatalf("backoff %d is %v, want more than 0 and at most %v", i, got, c.maxBackoff)
		}
	}
	k.last.retryAfter = time.Hour
	if got := k.backoff(nil); got != time.Hour {
		t.Errorf("got a backoff of %v, want the hour that the node asked for", got)
	}
}

func TestCallsReturnTheirHedgeSlots(t *testing.T) {
	c := takes(0).connect(t)
	first, second := &call{client: c}, &call{client: c}
	if !first.holdHedges(maxHedges-1) || second.holdHedges(2) {
		t.Errorf("two calls hold %d and %d slots, want %d in all", first.hedges, second.hedges, maxHedges)
	}
	first.holdHedges(-1)
	second.holdHedges(0)
	if n := len(c.hedges); n != 0 {
		t.Errorf("%d slots remain taken, want none", n)
	}
}
