package client

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// A node names no requester if the claim may have been in any of several large releases.
func TestUnknownRequesterIsNotCalledAnonymous(t *testing.T) {
	for want, loss := range map[string]wire.HoldLoss{
		"an unknown user":               {},
		"an anonymous user at 10.0.0.1": {Client: "10.0.0.1"},
		"user ann":                      {User: "ann"},
	} {
		if got := requesterName(&loss); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
