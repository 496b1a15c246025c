package api

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/agentscope"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// The credential of a host's agent has only policy.OwnHost. Three checks restrict it:
//
//   - It may use only agentRoutes, and their handlers serve only providers on its host.
//   - Without a state, on the node that took the request and again on the leader (deniedToAgent): a
//     transaction changes only hardware, and has the precondition tree.OwnHost for that host.
//   - On the state that the transaction results in, in the order of the log: tree.OwnHost.

// agentRoutes are the routes that an agent may use.
var agentRoutes = []string{
	"GET /v1/providers",
	"GET " + providerPath,
	"GET " + providerPath + "/subtree",
	"GET " + providerPath + "/allocations",
	"GET /v1/consumers",
	"PUT " + providerPath + "/heartbeat",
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
	return c.action != policy.OwnHost || p.OnHost(c.out.identity.Host())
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
	return reject(wire.CodeForbidden, "", "this credential is for the agent of host %s, and covers only that host's hardware, heartbeat and own cordons, and reading its claims", host)
}

// pinHost adds the precondition that restricts an agent's transaction to its host.
func (c *call) pinHost(txn *tree.Txn) {
	if c.action == policy.OwnHost {
		txn.Preconditions = append(txn.Preconditions, ownHost(c.out.identity.Host()))
	}
}

func ownHost(host string) tree.Precondition {
	return tree.Precondition{Kind: tree.OwnHost, Provider: tree.ByName(host)}
}

// deniedToAgent is Denied for the agent of a host.
func deniedToAgent(host string, txn *tree.Txn) (op int, action string) {
	if host == "" || !slices.Contains(txn.Preconditions, ownHost(host)) {
		return 0, policy.WriteProviders
	}
	for i, op := range txn.Ops {
		if !changesOnlyHardware(op) {
			return i, tree.Action(op)
		}
	}
	return 0, ""
}

// changesOnlyHardware reports whether an agent may use the operation. Operations that replace all
// traits, inventories or devices would also remove the operator's.
func changesOnlyHardware(op tree.Op) bool {
	switch op := op.(type) {
	case tree.CreateProvider, tree.RemoveProvider, tree.RenameProvider, tree.MoveProvider, tree.UncordonProvider:
		return true
	case tree.CordonProvider:
		return op.Since == 0
	case tree.CreateResourceClass:
		return agentscope.OwnsClass(op.Class)
	case tree.CreateTrait:
		return agentscope.MayChangeTrait(op.Trait)
	case tree.PutInventories:
		return every(op.Inventories, func(i tree.InventoryOf) bool { return agentscope.OwnsClass(i.Class) })
	case tree.RemoveInventories:
		return len(op.Classes) > 0 && every(op.Classes, agentscope.OwnsClass)
	case tree.ChangeTraits:
		return op.Mode != tree.Set && every(op.Traits, agentscope.MayChangeTrait)
	case tree.ChangeResources:
		return op.Mode != tree.Set && every(op.Devices, func(d tree.Device) bool { return agentscope.OwnsClass(d.Class) })
	}
	return false
}

func every[T any](all []T, ok func(T) bool) bool {
	return !slices.ContainsFunc(all, func(v T) bool { return !ok(v) })
}
