package client

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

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

// A rejection that the log has not stored could be followed by the success of another attempt.
func TestOnlyStoredRejectionIsFinal(t *testing.T) {
	release := wire.Op{Release: &wire.Release{}}
	for name, test := range map[string]struct {
		body             any
		stored, onceUsed bool // while the request ID may be unused, and once it is used
	}{
		"search":          {wire.ClaimRequest{}, false, false},
		"report":          {wire.UnclaimedReport{}, false, false},
		"claim":           {wire.Claim{}, false, true},
		"consumer":        {wire.PutConsumer{}, false, true},
		"extension":       {wire.HoldRequest{}, false, true},
		"release":         {wire.Txn{Ops: []wire.Op{release}}, true, true},
		"later claim":     {wire.Txn{Ops: []wire.Op{release, {Claim: &wire.Claim{}}}}, false, true},
		"later extension": {wire.Txn{Ops: []wire.Op{release, {Hold: &wire.HoldConsumer{}}}}, false, true},
	} {
		e := &Error{authoritative: true, hasIndex: true}
		if stored, onceUsed := isStored(test.body, e, false), isStored(test.body, e, true); stored != test.stored || onceUsed != test.onceUsed {
			t.Errorf("%s: stored: %t, once the ID is used: %t; want %t and %t", name, stored, onceUsed, test.stored, test.onceUsed)
		}
		if isStored(test.body, &Error{authoritative: true}, true) || isStored(test.body, &Error{hasIndex: true}, true) {
			t.Errorf("%s: a rejection without an index, or not from the store, counts as stored; want it not to", name)
		}
	}
}
