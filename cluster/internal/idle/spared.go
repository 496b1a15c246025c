package idle

import "github.com/treenode/treenode/cluster/internal/waitqueue"

// The reasons for which a claim gets no notice. Users read them after "because".
const (
	sparedDisobeys  = "its holder would not show a notice: it is another program"
	sparedOuter     = "another job runs inside it"
	sparedRestarted = "its idle time started anew with an extension, a new limit or a new leader"
	sparedMayWork   = "one of its GPUs has worked within the limit, or its agent could not rule that out"

	sparedUndecided = "the leader has yet to check whether a waiting job needs its GPUs"
	sparedTooMany   = "the leader first considers other claims, which have been idle for longer"
	sparedNoDemand  = "no job is waiting"
	sparedOwnJobs   = "only its owner's background jobs are waiting"
	sparedNoHelp    = "stopping it would not let a further job start within an hour"
	sparedNoOthers  = sparedNoHelp + ", apart from its owner's background jobs"
)

// whyNotNeeded returns the reason to show for a person's idle claim if no waiting claim needs it to end.
func whyNotNeeded(demand waitqueue.Demand, person string) string {
	switch own := demand.Submitted[person]; {
	case own == demand.Total:
		return sparedOwnJobs
	case own > 0:
		return sparedNoOthers
	}
	return sparedNoHelp
}
