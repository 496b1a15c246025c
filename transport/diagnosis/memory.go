package diagnosis

import (
	"fmt"
	"strings"

	"github.com/treenode/treenode/internal/memlimit"
	"github.com/treenode/treenode/transport/wire"
)

const memoryAdvice = "stop any client that keeps adding data (treenode watch), and delete the data. Otherwise give the nodes more memory, " +
	"and restart one at a time (see docs/operating/troubleshooting.md, \"Memory is full\")"

// checkMemory reports a node's warning about its memory, and a leader's refusal of new data.
func checkMemory(node string, c wire.Cluster, f *Findings) {
	if len(c.MemoryFull) > 0 {
		f.Bad(wire.FindingFail, "memory", "", "the cluster refuses new data, because memory is short on "+strings.Join(c.MemoryFull, ", "), memoryAdvice)
	}
	if m := c.LowMemory; m != nil {
		found := fmt.Sprintf("its live heap takes %d of %d MiB; from %d%%, the cluster may refuse new data", m.LiveBytes>>20, m.LimitBytes>>20, memlimit.FullPercent)
		f.Bad(wire.FindingWarn, "memory", node, found, memoryAdvice)
	}
}
