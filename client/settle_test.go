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
	u.put(first, nil)
	for range 3 * maxUndecided {
		u.put(newID(), nil)
	}
	if got := len(u.current) + len(u.previous); got > 2*maxUndecided {
		t.Errorf("got %d remembered IDs, want at most %d", got, 2*maxUndecided)
	}
	if _, undecided := u.get(first); !undecided {
		t.Error("an ID that was dropped counts as decided, want undecided")
	}
	if _, undecided := u.get(newID()); undecided {
		t.Error("a new ID counts as undecided, want decided")
	}
}
