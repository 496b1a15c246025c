package client

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestLeaderOfAnotherScheme(t *testing.T) {
	s := newEndpoints([]string{"https://a:1"})
	for _, leader := range []string{"http://b:1", "ftp://b", "https://user:secret@b", "nonsense", "https://"} {
		if next := s.answered(s.current, leader, time.Now()); next != nil {
			t.Errorf("leader %q is taken as %q", leader, next.url)
		}
	}
	if next := s.answered(s.current, "https://B:1/", time.Now()); next == nil || next.url != "https://b:1" {
		t.Errorf("leader is not taken: %v", next)
	}
}

func TestDiscoveryIsBounded(t *testing.T) {
	s := newEndpoints([]string{"http://a:1", "http://b:1", "http://a:1"})
	for i := range 100 {
		s.answered(s.all[0], fmt.Sprintf("http://leader%d:1", i), time.Now())
	}
	if n := s.len(); n != 2+discoveredMax {
		t.Errorf("%d endpoints, want %d", n, 2+discoveredMax)
	}
	all := s.urls()
	if all[0] != "http://leader99:1" || !slices.Contains(all, "http://a:1") || !slices.Contains(all, "http://b:1") {
		t.Errorf("endpoints %v", all)
	}
}

// An endpoint rests the longer the more often it fails, and is asked first
// again when it has rested.
func TestRest(t *testing.T) {
	now := time.Now()
	s := newEndpoints([]string{"http://a:1", "http://b:1"})
	a, b := s.all[0], s.all[1]
	for i := range 10 {
		s.failed(a, now)
		want := min(restLeast<<i, restMost)
		if got := a.restUntil.Sub(now); got != want {
			t.Errorf("rest %d is %v, want %v", i, got, want)
		}
	}
	if got := s.pick(map[*endpoint]bool{}, now); got != b {
		t.Errorf("picked %s", got.url)
	}
	if got := s.pick(map[*endpoint]bool{b: true}, now); got != a {
		t.Error("what rests must still be asked where nothing else is left")
	}
	if got := s.pick(map[*endpoint]bool{}, now.Add(restMost)); got != a {
		t.Errorf("picked %s", got.url)
	}
	s.answered(a, "", now)
	s.failed(a, now)
	if got := a.restUntil.Sub(now); got != restLeast {
		t.Errorf("rest after an answer is %v, want %v", got, restLeast)
	}
}
