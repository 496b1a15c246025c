package live

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Limits that keep Response.Agents within a peer call.
const (
	maxVersionBytes = 64
	maxVersions     = 32
	maxListedHosts  = 20
)

// Agent is the version of a host's agent. Its JSON is part of the peer protocol.
type Agent struct {
	Host    tree.UUID `json:"Host"`
	Version string    `json:"Version"`
	// EverySeconds is the time until its next heartbeat. The version is forgotten after two of those, so that
	// a node which becomes leader again does not report what it heard long ago.
	EverySeconds uint32 `json:"EverySeconds"`
}

// AgentVersion lists the first hosts whose agents run one version. Its JSON is part of the peer protocol.
type AgentVersion struct {
	Version string   `json:"Version"`
	Count   int      `json:"Count"`
	Hosts   []string `json:"Hosts"`
}

type agentRecord struct {
	version string
	expires time.Time
}

// agents holds the latest version of each host's agent. Its size is limited by the number of providers.
type agents struct {
	mu     sync.Mutex
	latest map[tree.UUID]agentRecord
}

func (a *agents) put(state *tree.State, agent Agent) {
	if _, ok := state.Find(tree.ByUUID(agent.Host)); !ok || len(agent.Version) > maxVersionBytes {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.latest == nil {
		a.latest = map[tree.UUID]agentRecord{}
	}
	a.latest[agent.Host] = agentRecord{agent.Version, time.Now().Add(2 * time.Duration(agent.EverySeconds) * time.Second)}
	if len(a.latest) > 2*state.NumProviders() {
		a.prune(state)
	}
}

// prune drops expired records, and those of removed hosts.
func (a *agents) prune(state *tree.State) {
	now := time.Now()
	maps.DeleteFunc(a.latest, func(host tree.UUID, r agentRecord) bool {
		_, exists := state.Find(tree.ByUUID(host))
		return !exists || !now.Before(r.expires)
	})
}

func (a *agents) byVersion(state *tree.State) (all []AgentVersion) {
	hosts := map[string][]string{}
	a.mu.Lock()
	a.prune(state)
	for id, r := range a.latest {
		host, _ := state.Find(tree.ByUUID(id))
		hosts[r.version] = append(hosts[r.version], host.Name())
	}
	a.mu.Unlock()
	for _, version := range slices.Sorted(maps.Keys(hosts))[:min(len(hosts), maxVersions)] {
		names := hosts[version]
		slices.Sort(names)
		all = append(all, AgentVersion{version, len(names), names[:min(len(names), maxListedHosts)]})
	}
	return all
}
