package roster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/memberlist"
)

// apiMaxAge is how long a member's API URL is used before it is looked up again. A restart can change
// the URL without changing the configuration.
const apiMaxAge = 30 * time.Second

// MemberAPIs returns the members' API URLs, those of voters first. It lacks members that have not responded since
// this node started. It is empty unless this node is a member, because its configuration may then be of any age.
func (r *Roster) MemberAPIs() *memberlist.List { return r.memberAPIs.Load() }

// RefreshMemberAPIs tells WatchMemberAPIs that the configuration has changed.
func (r *Roster) RefreshMemberAPIs() {
	select {
	case r.membersChanged <- struct{}{}:
	default:
	}
}

// WatchMemberAPIs keeps MemberAPIs current until the node stops.
func (r *Roster) WatchMemberAPIs() {
	tick := time.NewTicker(peer.HelloTimeout)
	defer tick.Stop()
	var lookedUp map[raft.Server]time.Time
	for {
		leaderChanged := r.LeaderChanged()
		servers, err := r.Servers()
		if err != nil || !slices.ContainsFunc(servers, r.IsSelf) {
			servers = nil
		}
		if r.LeaderID() != "" { // without a leader, no list is sent
			lookedUp = r.lookUpAPIs(servers, lookedUp)
			r.publishAPIs(servers)
		}
		select {
		case <-r.membersChanged:
		case <-leaderChanged:
		case <-tick.C:
		case <-r.Stopped():
			return
		}
	}
}

// lookUpAPIs queries the servers that have no recent time in lookedUp, and returns the new times.
func (r *Roster) lookUpAPIs(servers []raft.Server, lookedUp map[raft.Server]time.Time) map[raft.Server]time.Time {
	next := map[raft.Server]time.Time{}
	var due []raft.Server
	for _, s := range servers {
		switch {
		case r.IsSelf(s):
			r.apis.Store(r.Self, r.APIURL)
		case time.Since(lookedUp[s]) < apiMaxAge:
			next[s] = lookedUp[s]
		default:
			due = append(due, s)
		}
	}
	for i, g := range r.helloEach(context.Background(), due) {
		if g.err == nil && g.RaftID == string(due[i].ID) {
			r.apis.Store(g.RaftID, g.API)
			next[due[i]] = time.Now()
		}
	}
	return next
}

func (r *Roster) publishAPIs(servers []raft.Server) {
	var voters, others []string
	for _, s := range servers {
		known, _ := r.apis.Load(string(s.ID))
		switch url, _ := known.(string); {
		case url == "":
		case s.Suffrage == raft.Voter:
			voters = append(voters, url)
		default:
			others = append(others, url)
		}
	}
	if next := memberlist.New(slices.Concat(voters, others)); next.Version != r.MemberAPIs().Version {
		close(r.memberAPIs.Swap(next).Replaced)
	}
}
