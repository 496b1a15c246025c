package auth

import "testing"

func TestLimitsIgnoreARecheck(t *testing.T) {
	r := request(TokenHeader, "ann")
	again := r.WithContext(WithRecheck(r.Context()))

	attempts := NewAttempts(1e-6, 1)
	attempts.Failed(again, "revoked")
	if err := attempts.Begin(r); err != nil {
		t.Errorf("after a failed recheck: got %v, want no error", err)
	}
	attempts.Failed(r, "guess")
	if first, second := attempts.Begin(r), attempts.Begin(again); first == nil || second != nil {
		t.Errorf("after a guess: got %v for a request and %v for a recheck, want an error only for the request", first, second)
	}

	limited, err := NewLimited(NoAuth{}, 1e-6, 1)
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ recheck, refused bool }{{true, false}, {false, false}, {false, true}, {true, false}} {
		sent := r
		if step.recheck {
			sent = again
		}
		if _, err := limited.Authenticate(sent); (err != nil) != step.refused {
			t.Errorf("step %d: got %v, want %+v", i, err, step)
		}
	}
}
