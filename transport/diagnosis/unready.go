package diagnosis

import (
	"fmt"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// reportUnready adds the finding for a member that responds, but cannot serve.
func reportUnready(m wire.Member, f *Findings) {
	fix := "if the message gives advice, follow it first. If the node is catching up, wait. Otherwise check that there is a leader, and that this node can connect to the leader's peer port"
	if m.Stalled {
		fix = "check that large packets reach " + m.Peer + " from the leader (the same MTU on both machines and on the switch), and see the node's log (with systemd: journalctl -u treenode)"
	}
	f.Bad(wire.FindingWarn, "member", m.ID, m.Unready, fix)
}

// checkReadyQuorum is checkQuorum for a cluster in which a majority and spare more voters respond, including
// the unready ones. It fails only for stalled voters, because other unready ones may still store entries.
func checkReadyQuorum(found string, spare int, unready []wire.Member, missing []string, f *Findings) {
	var ids []string
	stalled := 0
	for _, m := range unready {
		ids = append(ids, m.ID)
		if m.Stalled {
			stalled++
		}
	}
	found = fmt.Sprintf("%s, but %s cannot serve", found, strings.Join(ids, ", "))
	fix := "see the findings for each node, and stop no other node meanwhile: nothing is lost"
	if len(missing) > 0 {
		fix = "bring back " + strings.Join(missing, ", ") + "; " + fix
	}
	switch {
	case stalled > spare:
		f.Bad(wire.FindingFail, "quorum", "", found+": writes are blocked", fix)
	case len(unready) >= spare:
		f.Bad(wire.FindingWarn, "quorum", "", found+": the cluster tolerates no further failure", fix)
	default:
		f.Bad(wire.FindingWarn, "quorum", "", fmt.Sprintf("%s: %d may fail", found, spare-len(unready)), fix)
	}
}
