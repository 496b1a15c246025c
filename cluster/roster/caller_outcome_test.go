package roster

import (
	"context"
	"testing"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
)

// truncatingNetwork responds to every call with incomplete JSON.
type truncatingNetwork struct{ nodeB }

func (truncatingNetwork) Call(context.Context, string, peer.Verb, []byte) ([]byte, error) {
	return []byte("{"), nil
}

// The peer has handled the request, so it may have changed the members.
func TestUnreadableResponseHasUnknownOutcome(t *testing.T) {
	caller := NewCaller(truncatingNetwork{}, func(string) string { return "" })
	err := caller.Send(t.Context(), "host:1", peer.VerbAdmin, Admin{Op: "remove", ID: "c"})
	if got := errs.CodeIn(err); got != errs.OutcomeUnknown {
		t.Errorf("got the code %q (%v), want %q", got, err, errs.OutcomeUnknown)
	}
}
