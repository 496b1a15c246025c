package clustercmd

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxServersShown limits the findings of checkNovaIDs that name a server.
const maxServersShown = 1000

// checkNovaIDs warns of each of Nova's servers that has ids. hosts has the names of Nova's hosts by their UUIDs.
func checkNovaIDs(ctx context.Context, s *session.Session, hosts map[string]string, f *findings) error {
	numbered := map[string]bool{}
	for p, err := range s.Providers(ctx, client.ProviderFilter{}) {
		if err != nil {
			return err
		}
		for class, inventory := range p.Inventories {
			if inventory.IDs != "" && inventory.Used > 0 {
				numbered[class] = true
			}
		}
	}
	seen := map[string]bool{}
	for _, class := range slices.Sorted(maps.Keys(numbered)) {
		for c, err := range s.ConsumersOf(ctx, client.ConsumerFilter{ResourceClass: class}) {
			if err != nil {
				return err
			}
			host, ids := hostOfServer(&c, hosts), idsOf(&c)
			if host == "" || ids == "" || seen[c.UUID] {
				continue
			}
			seen[c.UUID] = true
			if len(seen) > maxServersShown {
				continue
			}
			txn, err := json.Marshal(separateIDs(&c, uuid.NewString()))
			if err != nil {
				return err
			}
			f.Bad(verdictWarn, checkNova, c.UUID, "this server of Nova on "+host+" has "+ids+", so its migrations and resizes are refused",
				"move the ids to a claim of their own, and release that when the server is deleted: echo "+phrase.ShellQuote(string(txn))+" | treenode txn -f -")
		}
	}
	if more := len(seen) - maxServersShown; more > 0 {
		f.Bad(verdictWarn, checkNova, "", "the same holds for "+phrase.Count(more, "other server"), "move the ids above, and run this command again")
	}
	return nil
}

// hostOfServer returns the name of the host on which a claim is a server of Nova, or "". Nova sets no end or lease, and
// either no type or one of its own.
func hostOfServer(c *wire.Consumer, hosts map[string]string) string {
	hasNovaType := slices.Contains(c.Unset, wire.UnsetType) || c.Type == "INSTANCE" || c.Type == "MIGRATION"
	if !hasNovaType || c.Until != nil || c.LeaseSeconds != 0 {
		return ""
	}
	for _, a := range c.Allocations {
		if name := hosts[a.Provider]; name != "" {
			return name
		}
	}
	return ""
}

// idsOf formats the ids of a claim, and returns "" if it has none.
func idsOf(c *wire.Consumer) string {
	var all []string
	for _, a := range c.Allocations {
		if numbered, _ := splitByIDs(a); len(numbered.Resources) > 0 {
			all = append(all, render.Claimed(numbered.Resources, numbered.IDs))
		}
	}
	return strings.Join(all, ",")
}

// separateIDs returns a transaction that passes a server's ids to a new claim, so that they are never free. It fails if
// the server has changed.
func separateIDs(server *wire.Consumer, newClaim string) wire.Txn {
	kept := wire.ConsumerClaim{UUID: server.UUID, Allocations: []wire.Allocation{}}
	moved := wire.ConsumerClaim{UUID: newClaim, Project: server.Project, User: server.User}
	for _, a := range server.Allocations {
		numbered, rest := splitByIDs(a)
		if len(numbered.Resources) > 0 {
			moved.Allocations = append(moved.Allocations, numbered)
		}
		if len(rest.Resources) > 0 {
			kept.Allocations = append(kept.Allocations, rest)
		}
	}
	return wire.Txn{
		Preconditions: []wire.Precondition{{ConsumerGeneration: &wire.ConsumerGeneration{Consumer: server.UUID, Generation: server.Generation}}},
		Ops: []wire.Op{
			{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{kept, moved}}},
			{NameConsumer: &wire.NameConsumer{Consumer: newClaim, Name: "ids-of-" + server.UUID}},
		},
	}
}

// splitByIDs divides an allocation into the classes that have ids, and the others.
func splitByIDs(a wire.Allocation) (numbered, rest wire.Allocation) {
	numbered = wire.Allocation{Provider: a.Provider, Resources: map[string]int64{}, IDs: a.IDs}
	rest = wire.Allocation{Provider: a.Provider, Resources: map[string]int64{}}
	for class, amount := range a.Resources {
		if len(a.IDs[class]) > 0 {
			numbered.Resources[class] = amount
		} else {
			rest.Resources[class] = amount
		}
	}
	return numbered, rest
}
