package roster

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

// UntilReplaced returns a context that is also canceled when this node learns of a
// different leader. The old leader may be partitioned or hung, and never respond.
func (r *Roster) UntilReplaced(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for {
			changed := r.LeaderChanged()
			if now, _, ok := r.Leader(); ok && now != leader {
				cancel()
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, cancel
}

// leaderAPI is the API URL of a leader.
type leaderAPI struct{ raftID, url string }

// WatchLeaderAPI looks up the API URL of each new leader until the node stops.
func (r *Roster) WatchLeaderAPI() {
	tick := time.NewTicker(peer.HelloTimeout)
	defer tick.Stop()
	for {
		changed := r.LeaderChanged()
		r.findLeaderAPI()
		select {
		case <-changed:
		case <-tick.C: // retry a failed lookup
		case <-r.Stopped():
			return
		}
	}
}

func (r *Roster) findLeaderAPI() {
	address, _, _ := r.Leader()
	id := r.LeaderID()
	known := r.leaderAPI.Load()
	upToDate := known != nil && known.raftID == string(id)
	if id == "" || upToDate {
		return
	}
	if string(id) == r.Self {
		r.leaderAPI.Store(&leaderAPI{r.Self, r.APIURL})
		return
	}
	if h, err := r.Greet(context.Background(), address); err == nil && h.RaftID == string(id) {
		r.leaderAPI.Store(&leaderAPI{h.RaftID, h.API})
	}
}

// LeaderAPI returns the API URL of the leader raftID, or "" if it is unknown.
func (r *Roster) LeaderAPI(raftID string) string {
	if known := r.leaderAPI.Load(); known != nil && known.raftID == raftID {
		return known.url
	}
	return ""
}
