package diagnosis

import (
	"fmt"

	"github.com/treenode/treenode/transport/wire"
)

const resignationRemedy = "if the node was slow, look at its disk, CPU limit and swap; otherwise, at the firewall and the MTU of its peer port"

// checkFlush warns about a disk that delays elections.
func checkFlush(node string, c wire.Cluster, f *Findings) {
	if c.SlowFlushMillis > 0 {
		found := fmt.Sprintf("its slow disk delays elections: a flush takes %d ms, and an election waits for up to twelve", c.SlowFlushMillis)
		f.Bad(wire.FindingWarn, "elections", node, found, "move its data directory to a faster disk, or move other work off that disk")
	}
}
