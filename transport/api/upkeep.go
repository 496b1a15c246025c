package api

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// upkeepTimeout limits a question to other nodes, without whose answer a response is still useful.
	upkeepTimeout = 500 * time.Millisecond
	// warningsMaxAge is how long the warnings of a status are reused.
	warningsMaxAge = 2 * time.Second
)

// warningCache keeps the members from being asked for every status.
type warningCache struct {
	mu       sync.Mutex
	warnings []string
	asked    time.Time
}

// warnings returns wire.Status.Warnings. While one request asks the members, others get the last result.
func (c *call) warnings() []string {
	cache := &c.s.warnings
	cache.mu.Lock()
	warnings, fresh := cache.warnings, time.Since(cache.asked) < warningsMaxAge
	if !fresh {
		cache.asked = time.Now()
	}
	cache.mu.Unlock()
	if fresh {
		return warnings
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), upkeepTimeout)
	defer cancel()
	members, err := c.s.node.Members(ctx)
	if err != nil {
		return warnings
	}
	shown := make([]wire.Member, len(members))
	for i, m := range members {
		shown[i] = showMember(m)
	}
	warnings = diagnosis.Warnings(shown, c.s.now())
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.warnings = warnings
	return warnings
}

// callingAgent returns the version of the agent that sends a heartbeat, or nil if another program does.
// Every released agent names its version in the User-Agent header.
func (c *call) callingAgent(host tree.Provider, everySeconds uint32) *cluster.Agent {
	version, ok := strings.CutPrefix(c.r.UserAgent(), "treenode/")
	if !ok {
		return nil
	}
	return &cluster.Agent{Host: host.UUID(), Version: version, EverySeconds: everySeconds}
}

// agentVersions returns wire.Cluster.Agents. It is empty without a leader, which the findings report.
func (c *call) agentVersions() (all []wire.AgentVersion) {
	ctx, cancel := context.WithTimeout(c.r.Context(), upkeepTimeout)
	defer cancel()
	live, _ := c.live(ctx, cluster.LiveRequest{Agents: true})
	for _, v := range live.Agents {
		all = append(all, wire.AgentVersion(v))
	}
	return all
}
