package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/treenode/treenode/transport/wire"
)

// OwnerFilter selects claims by person. The zero value selects all.
type OwnerFilter struct {
	// User selects the claims of a user. Mine selects those of the caller instead.
	User string
	Mine bool
	// Login selects processes, and claims without a user, by their login name. It defaults to the
	// selected user.
	Login string
}

func (f OwnerFilter) query(limit int) url.Values {
	q := url.Values{}
	if f.User != "" {
		q.Set("user", f.User)
	}
	if f.Mine {
		q.Set("mine", "true")
	}
	if f.Login != "" {
		q.Set("login", f.Login)
	}
	if limit != 0 {
		q.Set("limit", strconv.Itoa(limit))
	}
	return q
}

// StatusFilter selects what Status returns. The zero value selects everything.
type StatusFilter struct {
	OwnerFilter
	// Hosts are names or UUIDs of providers, such as hosts or racks, or patterns for the names of
	// hosts, such as "gpu-*".
	Hosts []string
	// Free selects only what is free.
	Free bool
	// Idle selects only claimed GPUs that have done no work for at least 15 minutes.
	Idle bool
	// Limit is the maximum number of hosts; 0 means DefaultStatusHosts.
	Limit int
}

// Status returns who has which GPU and which share of a pool, and who waits. If the cluster has no
// leader, it returns what one node knows, unless ctx demands a consistency; see Status.Stale and
// Status.LeaderError.
func (c *Client) Status(ctx context.Context, f StatusFilter) (Status, error) {
	q := f.query(f.Limit)
	if len(f.Hosts) > 0 {
		q["host"] = f.Hosts
	}
	if f.Free {
		q.Set("free", "true")
	}
	if f.Idle {
		q.Set("idle", "true")
	}
	var resp wire.Status
	r, send := request{effect: repeatable, method: http.MethodGet, path: path("status"), query: q}, c.read
	if settingsOf(ctx).consistency == "" && c.consistency == wire.Linearizable {
		send = c.send // without a consistency, the node falls back to its own state
	}
	err := send(ctx, r, &resp)
	return resp, err
}

// Queue returns the waiting claims in the queue's order. After a change of leader, it takes a few
// seconds until all of them are listed again.
func (c *Client) Queue(ctx context.Context, f OwnerFilter) (Queue, error) {
	var resp wire.Queue
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: path("queue"), query: f.query(wire.MaxQueueLimit)}, &resp)
	return resp, err
}

// CancelWaiting removes the claim with a QueuedClaim.ID from the queue, and returns it. The call that
// waits for the claim fails with CodeCanceled. If no such claim waits, perhaps because it was just
// served, the error has CodeConsumerNotFound. A repetition with the same request ID returns only the ID.
func (c *Client) CancelWaiting(ctx context.Context, id string) (QueuedClaim, error) {
	var resp wire.QueuedClaim
	if err := need("id", id); err != nil {
		return resp, err
	}
	err := c.sendOnce(ctx, http.MethodDelete, path("queue", id), nil, &resp)
	return resp, err
}
