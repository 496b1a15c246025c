package clustercmd

import (
	"context"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestRunningEndpoint(t *testing.T) {
	off := endpointStatus{url: "off", err: context.DeadlineExceeded}
	down := endpointStatus{url: "down", status: wire.Cluster{State: "down"}}
	empty := endpointStatus{url: "empty", status: wire.Cluster{State: "follower"}}
	alone := endpointStatus{url: "alone", status: wire.Cluster{State: "follower", Term: 4}}
	if got := runningEndpoint([]endpointStatus{off, down, empty, alone}); got == nil || got.url != alone.url {
		t.Errorf("got %+v, want the node that has a term", got)
	}
	if got := runningEndpoint([]endpointStatus{off, down}); got != nil {
		t.Errorf("got %+v, want none", got)
	}
}
