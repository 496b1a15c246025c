package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// endpoint is what one that was given says of itself.
type endpoint struct {
	url  string
	told wire.Cluster
	err  error
}

// isMember reports whether it belongs to a cluster. One that waits to be taken in may know the
// cluster's id, and nothing else of it.
func (e *endpoint) isMember() bool {
	return e.err == nil && e.told.State != "down" && e.told.ClusterID != "" && (e.told.Commit > 0 || e.told.LeaderID != "")
}

// askEndpoints asks every endpoint that was given what it is.
func askEndpoints(ctx context.Context, s *remote.Session) []endpoint {
	all := make([]endpoint, len(s.Addresses))
	var asking sync.WaitGroup
	for i, url := range s.Addresses {
		asking.Go(func() {
			ask, cancel := context.WithTimeout(client.WithEndpoint(ctx, url), doctorAsk)
			defer cancel()
			told, err := s.Cluster(ask)
			all[i] = endpoint{url, told, err}
		})
	}
	asking.Wait()
	return all
}

// ofMost returns a member of the cluster that most endpoints belong to, one with a leader if
// there is one, so that the order in which they were given does not matter. Among equals it is the
// cluster that has written more. Nil if none belongs to a cluster.
func ofMost(all []endpoint) *endpoint {
	members, led, commits := map[string]int{}, map[string]int{}, map[string]uint64{}
	for i := range all {
		if e := &all[i]; e.isMember() {
			members[e.told.ClusterID]++
			commits[e.told.ClusterID] = max(commits[e.told.ClusterID], e.told.Commit)
			if e.told.LeaderID != "" {
				led[e.told.ClusterID] = 1
			}
		}
	}
	var best *endpoint
	for i := range all {
		e := &all[i]
		if !e.isMember() {
			continue
		}
		if best == nil || cmp.Or(
			cmp.Compare(members[e.told.ClusterID], members[best.told.ClusterID]), cmp.Compare(led[e.told.ClusterID], led[best.told.ClusterID]),
			cmp.Compare(commits[e.told.ClusterID], commits[best.told.ClusterID]), cmp.Compare(best.told.ClusterID, e.told.ClusterID),
		) > 0 || best.told.ClusterID == e.told.ClusterID && best.told.LeaderID == "" && e.told.LeaderID != "" {
			best = e
		}
	}
	return best
}

// fetchMembers asks the cluster that most endpoints belong to for its members. The context asks
// the same node again. Without any such cluster it asks whoever answers.
func fetchMembers(ctx context.Context, s *remote.Session, all []endpoint) (context.Context, wire.Cluster, error) {
	if best := ofMost(all); best != nil {
		ctx = client.WithEndpoint(ctx, best.url)
	}
	ask, cancel := context.WithTimeout(ctx, doctorAsk)
	defer cancel()
	c, err := s.Members(ask)
	return ctx, c, err
}

// examineEndpoints looks which cluster each endpoint belongs to, and tells why one can't be
// asked. Members are those of the cluster that is examined.
func examineEndpoints(all []endpoint, c wire.Cluster, f *findings) {
	alike := 0
	for _, e := range all {
		found, fix := hidden(e.err, e.url)
		switch {
		case found != "":
			f.Bad(failing, "endpoint", e.url, found, fix)
		case e.err != nil:
			f.Bad(warning, "endpoint", e.url, "no answer: "+e.err.Error(), "look at that node, or take it out of --endpoint")
		case e.told.State == "down": // the other nodes can't tell why
			whyDown(e.told, f)
		case !e.isMember() && (e.told.Trouble != "" || !slices.ContainsFunc(c.Members, func(m wire.Member) bool { return m.ID == e.told.NodeID })):
			diagnosis.Trouble(e.told.NodeID, cmp.Or(e.told.Trouble, notJoined), f)
		case e.told.ClusterID != c.ClusterID && diagnosis.HasNothing(e.told.Trouble):
			diagnosis.Trouble(e.told.NodeID, e.told.Trouble, f)
		case e.told.ClusterID != c.ClusterID:
			f.Bad(failing, "endpoint", e.url, "it belongs to another cluster, "+e.told.ClusterID+": what is claimed there is not claimed here",
				"find out which of the two your services use, and stop the nodes of the other (see docs/trouble.md, \"Two clusters\")")
		default:
			alike++
		}
	}
	if alike == len(all) && alike > 1 {
		f.OK("endpoints", "", "all %d belong to this cluster", alike)
	}
}

// notJoined is said of a node of an older version, which does not say more.
const notJoined = "it belongs to no cluster yet"

// whyDown passes on what a node that is down says of it.
func whyDown(own wire.Cluster, f *findings) {
	diagnosis.Trouble(own.NodeID, cmp.Or(own.Trouble, "it is starting"), f)
}

// refusedToken tells a node that wants to know who asks.
func refusedToken(err error) (found, fix string) {
	var failed *client.Error
	if !errors.As(err, &failed) || failed.WireError == nil {
		return "", ""
	}
	switch failed.Code {
	case wire.CodeUnauthenticated:
		return "it runs, and wants to know who asks: " + failed.Message, "give --token-file with a token of the role admin or reader (see docs/access.md)"
	case wire.CodeForbidden:
		return "it runs, and does not tell you: " + failed.Message, "ask with a token of the role admin or reader (see docs/access.md)"
	default:
		return "", ""
	}
}
