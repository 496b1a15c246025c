package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/signal"
)

// CommitRest is how long a leader waits for the next entry, which tells followers what is
// committed, before it tells them by itself: longer than clients take to come again.
const CommitRest = 4 * time.Millisecond

// tellCommits has the followers know soon what this leader has committed, until the context
// ends with its term: those who read or watch at one would wait for the next entry.
func (r *Replica) tellCommits(ctx context.Context, term uint64) {
	rest := time.NewTimer(0)
	defer rest.Stop()
	for {
		select {
		case <-r.committed:
			rest.Reset(CommitRest)
			select {
			case <-rest.C:
				if r.raft.LastIndex() > r.raft.CommitIndex() {
					continue // an entry is on its way
				}
			case <-r.commitAwaited:
			case <-ctx.Done():
				return
			}
		case <-r.commitAwaited:
		case <-ctx.Done():
			return
		}
		if servers, err := r.Configured(); err == nil {
			r.transport.TellCommitted(&r.followers, servers, term, r.raft.CommitIndex())
		}
	}
}

// answered is told of a follower's answers.
func (r *Replica) answered(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if r.followers.Answered(id, args, resp) {
		signal.Wake(r.commitAwaited) // the commit did not wait for this one
	}
}
