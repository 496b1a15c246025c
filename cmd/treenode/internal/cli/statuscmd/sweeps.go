package statuscmd

import (
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// foldSweeps keeps only the first claim of each sweep that the leader has counted. In the result, Omitted counts the
// claims that no remaining claim represents.
func foldSweeps(q wire.Queue) wire.Queue {
	type sweep struct{ user, name string }
	shown := map[sweep]bool{}
	folded := q
	folded.Claims = nil
	rest := int64(len(q.Claims)) + q.Omitted
	for _, c := range q.Claims {
		if key := (sweep{c.User, c.Name}); !shown[key] {
			shown[key] = c.SweepJobs > 0
			folded.Claims = append(folded.Claims, c)
			rest -= max(1, c.SweepJobs)
		}
	}
	folded.Omitted = max(0, rest)
	return folded
}

// sweepSize says how many of a sweep's waiting jobs are in the queue.
func sweepSize(first *wire.QueuedClaim) string {
	if first.SweepTotal > 0 {
		return render.Number(first.SweepJobs) + " of " + phrase.Count(first.SweepTotal, "job")
	}
	return phrase.Count(first.SweepJobs, "job")
}
