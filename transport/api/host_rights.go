package api

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/agentscope"
	"github.com/treenode/treenode/transport/wire"
)

// The credential of a host's agent has only policy.OwnHost. It may use only agentRoutes, whose handlers
// serve only providers on its host. Package tree decides what it may change; see tree.Caller.

// agentRoutes are the routes that an agent may use.
var agentRoutes = []string{
	"GET /v1/providers",
	"GET " + providerPath,
	"GET " + providerPath + "/subtree",
	"GET " + providerPath + "/allocations",
	"GET /v1/consumers",
	"PUT " + providerPath + "/heartbeat",
	"PUT " + providerPath + "/unclaimed",
	"PUT " + providerPath + "/cordon",
	"DELETE " + providerPath + "/cordon",
	"POST /v1/txn",
}

// openToAgents lets agents use agentRoutes.
func openToAgents(all []route) []route {
	for i := range all {
		all[i].allowsAgents = slices.Contains(agentRoutes, all[i].method+" "+all[i].path)
	}
	return all
}

// covers reports whether the caller's credential extends to the provider.
func (c *call) covers(p tree.Provider) bool {
	host := c.caller().Host()
	return host == "" || p.OnHost(host)
}

// mayList is covers for a provider that matches f. An agent also finds other hosts by its own hardware's
// identifiers, or it would publish a machine twice that is known under another name.
func (c *call) mayList(f *providerFilter, p tree.Provider) bool {
	return c.covers(p) || agentscope.IdentifiesMachine(f.device)
}

// isAboveOwnHost reports whether p is an ancestor of the calling agent's host. The agent reads it to
// compare it with its --parent.
func (c *call) isAboveOwnHost(s *tree.State, p tree.Provider) bool {
	for at, ok := s.Find(tree.ByName(c.out.identity.Host())); ok; at, ok = at.Parent() {
		if at.Number() == p.Number() {
			return true
		}
	}
	return false
}

// notOwnHostError returns the error for an agent that asks for anything but its host.
func notOwnHostError(host string) *wire.Error {
	return reject(wire.CodeForbidden, "", "this credential is for the agent of host %s, which may only report that host's hardware and heartbeat, manage its own cordons and read the host's claims", host)
}
