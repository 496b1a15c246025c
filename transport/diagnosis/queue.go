package diagnosis

import (
	"fmt"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// checkQueueOrder warns if the order of waiting claims depends on which member leads.
func checkQueueOrder(members []wire.Member, f *Findings) {
	var fair, arrival []string
	for _, m := range members {
		switch {
		case !m.Healthy:
		case m.QueueOrder == wire.OrderFair:
			fair = append(fair, m.ID)
		default:
			arrival = append(arrival, m.ID)
		}
	}
	if len(fair) > 0 && len(arrival) > 0 {
		f.Bad(wire.FindingWarn, "queue order", "",
			fmt.Sprintf("the queue order is \"fair\" on %s but \"arrival\" on %s, so the order depends on which node leads", strings.Join(fair, ", "), strings.Join(arrival, ", ")),
			"give every node the same --queue-order (queue_order in /etc/treenode/treenode.yaml), and restart one at a time; see docs/operating/usage-limits.md, \"The order of the queue\"")
	}
}
