package client

import (
	"context"
	"net/http"

	"github.com/treenode/treenode/internal/jobstop"
	"github.com/treenode/treenode/transport/wire"
)

func init() {
	jobstop.Of = func(client any) jobstop.Calls {
		return stopCalls{client.(*Client)} //nolint:errcheck // jobstop cannot import this package
	}
}

// stopCalls implements jobstop.Calls.
type stopCalls struct{ c *Client }

func (s stopCalls) Report(ctx context.Context, consumer string, stop wire.JobStop) error {
	body, err := encode(wire.JobStopRequest{Consumer: consumer, Stop: stop})
	if err != nil {
		return err
	}
	var resp wire.JobStopsAnswer
	return notReadyIfUnknownRoute(s.c.send(ctx, request{effect: repeatable, method: http.MethodPost, path: path("holds", "stops"), body: body}, &resp))
}

func (s stopCalls) List(ctx context.Context, consumer string) ([]wire.JobStop, error) {
	var resp wire.JobStopsAnswer
	err := s.c.get(ctx, path("consumers", consumer, "stops"), nil, &resp)
	return resp.Stops, notReadyIfUnknownRoute(err)
}

func (s stopCalls) CancelAll(ctx context.Context, owner jobstop.Owner) ([]wire.QueuedClaim, error) {
	var resp wire.Queue
	err := s.c.send(ctx, request{effect: unrepeatable, method: http.MethodDelete, path: path("queue"), query: OwnerFilter(owner).query(0)}, &resp)
	return resp.Claims, notReadyIfUnknownRoute(err)
}
