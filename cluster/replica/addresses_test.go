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
		if got := r.Found(s, step.addr); got != step.want || string(r.Place(s)) != step.addr {
			t.Errorf("step %d: got %t and the address %s, want %t and %s", i, got, r.Place(s), step.want, step.addr)
		}
	}
}
