package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/signal"
)

// CommitIndexDelay is how long a leader waits for another entry to carry the commit index
// to the followers, before it sends the index on its own. It is longer than a busy
// client takes to send its next request.
const CommitIndexDelay = 4 * time.Millisecond

// notifyCommits sends the commit index to the followers promptly, until ctx is
// canceled at the end of the term. Otherwise readers and watchers on a follower
// would have to wait for the next entry.
func (r *Replica) notifyCommits(ctx context.Context, term uint64) {
	delay := time.NewTimer(0)
	defer delay.Stop()
	for {
		select {
		case <-r.committed:
			delay.Reset(CommitIndexDelay)
			select {
			case <-delay.C:
				if r.raft.LastIndex() > r.raft.CommitIndex() {
					continue // an entry in flight will trigger the next round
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
			r.transport.SendCommitIndex(&r.followers, servers, term, r.raft.CommitIndex())
		}
	}
}

// observeResponse records a follower's response to AppendEntries.
func (r *Replica) observeResponse(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if r.followers.Answered(id, args, resp) {
		signal.Wake(r.commitAwaited) // this follower got the entry after it was committed
	}
}
