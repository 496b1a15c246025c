package diagnosis

import (
	"fmt"

	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// checkHosts reports hosts whose agents have stopped sending heartbeats. Only the
// leader knows about them.
func checkHosts(s *wire.SilentHosts, f *Findings) {
	if s == nil {
		return
	}
	found := fmt.Sprintf("%d of %s silent since %s", s.Count, phrase.Count(s.Of, "host"), s.Since.UTC().Format("2006-01-02 15:04 UTC"))
	if s.InService {
		f.Bad(wire.FindingWarn, "hosts", "", found+": so many at once suggests a network problem. The hosts stay in service and keep their claims, except for leases that are not renewed",
			"check the network, the balancer and the tokens between the hosts and the nodes' API ports. If the hosts are off, cordon them (see docs/operating/hosts.md, \"When a host falls silent\")")
		return
	}
	f.Bad(wire.FindingWarn, "hosts", "", found+": silent hosts get no new claims, but keep their existing ones",
		"start the host, or start its agent with `systemctl start treenode-agent`. `treenode tree` shows which hosts are silent (see docs/operating/hosts.md, \"When a host falls silent\")")
}
