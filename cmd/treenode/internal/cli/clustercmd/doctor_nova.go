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

// maxNestedHostsShown limits the findings of checkNovaHosts that name a host.
const maxNestedHostsShown = 10

// checkNovaHosts fails for each of Nova's hosts that is below another provider. It adds no finding if there is none.
func checkNovaHosts(ctx context.Context, s *session.Session, f *findings) {
	const check = "nova"
	ctx, cancel := withCheckTimeout(ctx, s, 3*doctorTimeout)
	defer cancel()
	nested := map[string]bool{}
	// A bare-metal host has no VCPU, and an old Nova does not set the trait.
	for _, filter := range []client.ProviderFilter{{Traits: []string{machinemark.ComputeNode}}, {ResourceClass: "VCPU"}} {
		for p, err := range s.Providers(ctx, filter) {
			if err != nil {
				f.Bad(verdictWarn, check, "", "could not read all hosts: "+err.Error(), "try again when the cluster is less busy")
				return
			}
			if _, hasCPUs := p.Inventories["VCPU"]; p.Parent != "" && machinemark.IsNovaHost(p.Traits, hasCPUs) {
				nested[p.Name] = true
			}
		}
	}
	names := slices.Sorted(maps.Keys(nested))
	for _, name := range names[:min(len(names), maxNestedHostsShown)] {
		f.Bad(verdictFail, check, name, "this host of Nova is below another provider, so a server can get resources of several hosts",
			phrase.ShellCommand("treenode provider move --to-root", []string{name}))
	}
	if more := len(names) - maxNestedHostsShown; more > 0 {
		f.Bad(verdictFail, check, "", "the same holds for "+phrase.Count(more, "other host"), "move the hosts above, and run this command again")
	}
}
