package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// Heartbeat reports that a host's agent is alive.
//
// Deprecated: Use [Client.HeartbeatWithUsage], whose gpus may be nil.
func (c *Client) Heartbeat(ctx context.Context, provider string, every time.Duration) (HeartbeatAnswer, error) {
	return c.heartbeat(ctx, provider, every, nil)
}

// HeartbeatWithUsage reports that a host's agent is alive and will call again within every,
// rounded up to whole seconds. A host that misses three heartbeats goes out of
// service, with its descendants, until a minute after its next one. An agent that is
// shutting down passes zero, which stops the monitoring.
//
// It also reports any measurements of the host's
// GPUs for Status. A node that is too old for them gets the heartbeat alone.
func (c *Client) HeartbeatWithUsage(ctx context.Context, provider string, every time.Duration, gpus []GPUSample) (HeartbeatAnswer, error) {
	if len(gpus) > 0 {
		resp, err := c.heartbeat(ctx, provider, every, &wire.HostUsage{GPUs: gpus})
		if e, ok := errors.AsType[*Error](err); ok && strings.HasPrefix(e.Field, "usage.") && strings.HasSuffix(e.Field, "_seconds") {
			gpus = slices.Clone(gpus) // an older node takes the rest
			for i := range gpus {
				gpus[i].IdleSeconds, gpus[i].DriverSeconds = 0, 0
				gpus[i].WatchedSeconds = 0
			}
			resp, err = c.heartbeat(ctx, provider, every, &wire.HostUsage{GPUs: gpus})
		}
		if e, ok := errors.AsType[*Error](err); !ok || e.Field != "usage" {
			return resp, err
		}
	}
	return c.heartbeat(ctx, provider, every, nil)
}

func (c *Client) heartbeat(ctx context.Context, provider string, every time.Duration, usage *wire.HostUsage) (HeartbeatAnswer, error) {
	var resp HeartbeatAnswer
	if err := need("provider", provider); err != nil {
		return resp, err
	}
	body, err := encode(wire.Heartbeat{EverySeconds: int64((every + time.Second - 1) / time.Second), Usage: usage})
	if err != nil {
		return resp, err
	}
	err = c.send(ctx, request{effect: repeatable, method: http.MethodPut, path: path("providers", provider, "heartbeat"), body: body}, &resp)
	return resp, err
}
