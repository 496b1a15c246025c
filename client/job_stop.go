package client

import (
	"context"
	"net/http"

	"github.com/treenode/treenode/transport/wire"
)

// ReportJobStop tells the cluster when a job on a claim, given by UUID, gets SIGTERM, so that Status and
// JobStops show it. A report lasts for ten seconds. The error has the code CodeNotReady if the node is too old.
func (c *Client) ReportJobStop(ctx context.Context, consumer string, stop JobStop) error {
	if err := refuseDryRun(ctx); err != nil {
		return err
	}
	body, err := encode(wire.JobStopRequest{Consumer: consumer, Stop: stop})
	if err != nil {
		return err
	}
	var resp wire.JobStopsAnswer
	return notReadyIfUnknownRoute(c.send(ctx, request{effect: repeatable, method: http.MethodPost, path: path("holds", "stops"), body: body}, &resp))
}

// JobStops returns what the jobs on a claim, given by UUID, have reported with ReportJobStop, the earliest
// stop first. The error has the code CodeNotReady if the node is too old.
func (c *Client) JobStops(ctx context.Context, consumer string) ([]JobStop, error) {
	if err := need("consumer", consumer); err != nil {
		return nil, err
	}
	var resp wire.JobStopsAnswer
	err := c.get(ctx, path("consumers", consumer, "stops"), nil, &resp)
	return resp.Stops, notReadyIfUnknownRoute(err)
}
