package client

import "testing"

func TestForgottenIDsStayUndecided(t *testing.T) {
	newID := func() string {
		id, err := NewRequestID()
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	var u undecidedIDs
	first := newID()
	rejection := &Error{}
	u.put(first, rejection)
	for i := range 3 * maxUndecided {
		u.put(newID(), nil)
		if _, undecided := u.get(first); !undecided {
			t.Fatalf("after %d other IDs, the first counts as decided, want undecided", i+1)
		}
		if got, _ := u.get(first); i < maxUndecided && got != rejection {
			t.Fatalf("after %d other IDs, the first has lost its rejection, want it kept", i+1)
		}
	}
	if got := len(u.current) + len(u.previous); got > 2*maxUndecided {
		t.Errorf("got %d remembered IDs, want at most %d", got, 2*maxUndecided)
	}
	if _, undecided := u.get(newID()); undecided {
		t.Error("a new ID counts as undecided, want decided")
	}
}
