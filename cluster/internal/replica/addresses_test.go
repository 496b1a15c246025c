package replica

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A member that has missed one request is often found at its usual address.
func TestFoundReportsOnlyOtherAddresses(t *testing.T) {
	r, s := &Replica{}, raft.Server{ID: "n1@a", Address: "usual:1"}
	for i, step := range []struct {
		addr string
		want bool
	}{{"usual:1", false}, {"other:1", true}, {"other:1", false}, {"usual:1", false}} {
		if got := r.RecordAddress(s, step.addr); got != step.want || string(r.AddressOf(s)) != step.addr {
			t.Errorf("step %d: got %t and the address %s, want %t and %s", i, got, r.AddressOf(s), step.want, step.addr)
		}
	}
}

func TestFoundAddressLastsUntilConfigurationChanges(t *testing.T) {
	r := &Replica{}
	r.RecordAddress(raft.Server{ID: "a", Address: "old:1"}, "found:1")
	r.RecordAddress(raft.Server{ID: "b", Address: "old:2"}, "found:2")
	for s, want := range map[raft.Server]raft.ServerAddress{
		{ID: "a", Address: "old:1"}: "found:1",
		{ID: "b", Address: "old:2"}: "found:2",
		{ID: "b", Address: "new:2"}: "new:2",
		{ID: "c", Address: "old:1"}: "old:1",
	} {
		if got := r.AddressOf(s); got != want {
			t.Errorf("AddressOf(%v) = %s, want %s", s, got, want)
		}
	}
}

func TestFoundAddressDoesNotReturnWithTheConfiguredOne(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		s := raft.Server{ID: "b", Address: "first:1"}
		configure := func(address raft.ServerAddress) {
			if err := leader.raft.AddNonvoter(s.ID, address, 0, 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
		configure(s.Address)
		leader.RecordAddress(s, "found:1")
		configure("second:1")
		configure(s.Address)
		if got := leader.AddressOf(s); got != s.Address {
			t.Errorf("got the address %s, want the configured %s", got, s.Address)
		}
	})
}
