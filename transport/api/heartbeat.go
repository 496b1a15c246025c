package api

import (
	"net/http"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/wire"
)

// heartbeatRoute receives heartbeats from host agents. It proposes nothing: the leader keeps heartbeats
// in memory.
func heartbeatRoute() route {
	return route{
		method: http.MethodPut, path: providerPath + "/heartbeat", body: wire.Heartbeat{}, response: wire.HeartbeatAnswer{}, serve: (*call).heartbeat,
	}
}

func (c *call) heartbeat() (response, error) {
	var body wire.Heartbeat
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.EverySeconds < 0 || body.EverySeconds > wire.HeartbeatSecondsMax {
		return response{}, reject(wire.CodeInvalid, "every_seconds", "every_seconds is %d; it must be from 0 to %d", body.EverySeconds, wire.HeartbeatSecondsMax)
	}
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	if err := c.s.node.Beat(c.r.Context(), cluster.Beat{Provider: p.UUID(), Every: uint32(body.EverySeconds)}); err != nil {
		return response{}, err
	}
	return response{body: wire.HeartbeatAnswer{State: stateOf(view), OutOfService: showOutage(view.Tree.Service(), p)}}, nil
}
