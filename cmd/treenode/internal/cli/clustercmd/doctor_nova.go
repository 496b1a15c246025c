package clustercmd

import (
	"context"
	"maps"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/internal/phrase"
)

const (
	checkNova = "nova"
	// maxNestedHostsShown limits the findings of checkNovaHosts that name a host.
	maxNestedHostsShown = 10
)

// checkNovaHosts fails for each of Nova's hosts that is below another provider, and then checks Nova's servers. It adds
// no finding if all is well.
func checkNovaHosts(ctx context.Context, s *session.Session, f *findings) {
	ctx, cancel := withCheckTimeout(ctx, s, 10*doctorTimeout)
	defer cancel()
	hosts, nested := map[string]string{}, map[string]bool{}
	// A bare-metal host has no VCPU, and an old Nova does not set the trait.
	for _, filter := range []client.ProviderFilter{{Traits: []string{machinemark.ComputeNode}}, {ResourceClass: "VCPU"}} {
		for p, err := range s.Providers(ctx, filter) {
			if err != nil {
				f.Bad(verdictWarn, checkNova, "", "could not read all hosts: "+err.Error(), "try again when the cluster is less busy")
				return
			}
			if _, hasCPUs := p.Inventories["VCPU"]; !machinemark.IsNovaHost(p.Traits, hasCPUs) {
				continue
			}
			hosts[p.UUID] = p.Name
			if p.Parent != "" {
				nested[p.Name] = true
			}
		}
	}
	names := slices.Sorted(maps.Keys(nested))
	for _, name := range names[:min(len(names), maxNestedHostsShown)] {
		f.Bad(verdictFail, checkNova, name, "this host of Nova is below another provider, so a server can get resources of several hosts",
			phrase.ShellCommand("treenode provider move --to-root", []string{name}))
	}
	if more := len(names) - maxNestedHostsShown; more > 0 {
		f.Bad(verdictFail, checkNova, "", "the same holds for "+phrase.Count(more, "other host"), "move the hosts above, and run this command again")
	}
	if len(hosts) == 0 {
		return
	}
	if err := checkNovaIDs(ctx, s, hosts, f); err != nil {
		f.Bad(verdictWarn, checkNova, "", "could not read all servers: "+err.Error(), "try again when the cluster is less busy, or with a longer --timeout")
	}
}
