package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// endpointStatus is the status that one endpoint reports.
type endpointStatus struct {
	url    string
	status wire.Cluster
	err    error
}

// isUp reports whether the node has responded and is running.
func (e *endpointStatus) isUp() bool { return e.err == nil && e.status.State != "down" }

// isMember reports whether the node belongs to a cluster. A node that is waiting to join may know
// the cluster ID but nothing else.
func (e *endpointStatus) isMember() bool {
	return e.isUp() && e.status.ClusterID != "" && (e.status.Commit > 0 || e.status.LeaderID != "")
}

// runningEndpoint returns the first running node, or nil. It prefers a member to a new node: one that has
// started without a majority knows no commit index, but it has a term.
func runningEndpoint(all []endpointStatus) *endpointStatus {
	var best *endpointStatus
	for i := range all {
		e := &all[i]
		if !e.isUp() {
			continue
		}
		if e.status.Term > 0 {
			return e
		}
		best = cmp.Or(best, e)
	}
	return best
}

// queryMembers fetches each member's own status concurrently. It does not wait again for a name that has not resolved.
func queryMembers(ctx context.Context, s *session.Session, members []wire.Member) []endpointStatus {
	var apis []string
	for _, m := range members {
		apis = append(apis, m.API)
	}
	prepareNames(ctx, s.Cmd, slices.DeleteFunc(slices.Clone(apis), new(redial.Dialer).Unresolved)...)
	return queryEndpoints(ctx, s, apis)
}

// queryEndpoints fetches the status of all endpoints concurrently. An empty endpoint gets an empty status.
func queryEndpoints(ctx context.Context, s *session.Session, endpoints []string) []endpointStatus {
	all := make([]endpointStatus, len(endpoints))
	var wg sync.WaitGroup
	for i, url := range endpoints {
		if url == "" {
			continue
		}
		wg.Go(func() {
			reqCtx, cancel := withCheckTimeout(client.WithEndpoint(ctx, url), s, doctorTimeout)
			defer cancel()
			status, err := s.Cluster(reqCtx)
			all[i] = endpointStatus{url, status, err}
		})
	}
	wg.Wait()
	return all
}

// majorityEndpoint returns an endpoint of the cluster that most endpoints belong to, or nil if none
// is a member. Ties go to a cluster with a leader, then to the higher commit index, so the order of
// the endpoints does not matter.
func majorityEndpoint(all []endpointStatus) *endpointStatus {
	members, hasLeader, commits := map[string]int{}, map[string]int{}, map[string]uint64{}
	for i := range all {
		if e := &all[i]; e.isMember() {
			members[e.status.ClusterID]++
			commits[e.status.ClusterID] = max(commits[e.status.ClusterID], e.status.Commit)
			if e.status.LeaderID != "" {
				hasLeader[e.status.ClusterID] = 1
			}
		}
	}
	isBetter := func(a, b *wire.Cluster) bool {
		if a.ClusterID == b.ClusterID {
			if (a.LeaderID == "") != (b.LeaderID == "") {
				return a.LeaderID != ""
			}
			return a.Unready == "" && b.Unready != ""
		}
		return cmp.Or(
			cmp.Compare(members[a.ClusterID], members[b.ClusterID]),
			cmp.Compare(hasLeader[a.ClusterID], hasLeader[b.ClusterID]),
			cmp.Compare(commits[a.ClusterID], commits[b.ClusterID]),
			cmp.Compare(b.ClusterID, a.ClusterID),
		) > 0
	}
	var best *endpointStatus
	for i := range all {
		e := &all[i]
		if !e.isMember() {
			continue
		}
		if best == nil || isBetter(&e.status, &best.status) {
			best = e
		}
	}
	return best
}

// fetchMembers returns the members of the cluster that most endpoints belong to, and a context
// pinned to the node it used. If there is no such cluster, it uses any node that responds.
func fetchMembers(ctx context.Context, s *session.Session, all []endpointStatus) (context.Context, wire.Cluster, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(e endpointStatus) bool { return s.Avoids(e.status.ClusterID) })
	if best := cmp.Or(majorityEndpoint(all), runningEndpoint(all)); best != nil {
		ctx = client.WithEndpoint(ctx, best.url)
	}
	reqCtx, cancel := withCheckTimeout(ctx, s, doctorTimeout)
	defer cancel()
	c, err := s.Members(reqCtx)
	return ctx, c, err
}

// checkEndpoints checks that every endpoint responds and belongs to the cluster c.
func checkEndpoints(all []endpointStatus, c wire.Cluster, fromLogin bool, f *findings) {
	matching := 0
	for _, e := range all {
		found, fix := diagnoseConnection(e.err, e.url)
		switch {
		case found != "":
			f.Bad(verdictFail, "endpoint", e.url, found, fix)
		case e.err != nil:
			f.Bad(verdictWarn, "endpoint", e.url, "no answer: "+e.err.Error(), silentEndpointAdvice(e.url, c.Members, fromLogin))
		case e.status.State == "down": // only the node itself knows why
			reportDown(e.status, f)
		case !e.isMember() && (e.status.Trouble != "" || !slices.ContainsFunc(c.Members, func(m wire.Member) bool { return m.ID == e.status.NodeID })):
			diagnosis.TroubleOf(wire.Member{ID: e.status.NodeID, API: e.url, Trouble: e.status.Trouble, TroubleCode: e.status.TroubleCode, Invited: e.status.Invited}, f)
		case e.status.ClusterID != c.ClusterID && fault.Code(e.status.TroubleCode).IsEmptyCluster():
			diagnosis.TroubleOf(wire.Member{ID: e.status.NodeID, Trouble: e.status.Trouble, TroubleCode: e.status.TroubleCode}, f)
		case e.status.ClusterID != c.ClusterID:
			f.Bad(verdictFail, "endpoint", e.url, "it belongs to another cluster, "+e.status.ClusterID+"; the two clusters do not share claims",
				"find out which cluster your services use, and stop the nodes of the other (see docs/operating/troubleshooting.md, \"Two clusters\")")
		default:
			matching++
		}
	}
	if matching == len(all) && matching > 1 {
		f.OK("endpoints", "", "all %d belong to this cluster", matching)
	}
}

// silentEndpointAdvice returns the fix for an endpoint that does not respond.
func silentEndpointAdvice(endpoint string, members []wire.Member, fromLogin bool) string {
	if !fromLogin {
		return cmp.Or(remote.LookupAdvice(endpoint), "check that node, or remove it from --endpoint")
	}
	var current []string
	for _, m := range members {
		if m.API == "" || m.API == endpoint || m.API == "https://"+endpoint {
			return "see the findings for each node"
		}
		current = append(current, strings.TrimPrefix(m.API, "https://"))
	}
	return "no member has this address. Update your login: `treenode login --set-endpoints " + phrase.ShellQuote(strings.Join(current, ",")) + "`"
}

// reportDown adds a finding with the reason that a down node gives.
func reportDown(status wire.Cluster, f *findings) {
	diagnosis.TroubleOf(wire.Member{ID: status.NodeID, Trouble: cmp.Or(status.Trouble, "it is starting"), TroubleCode: status.TroubleCode, Invited: status.Invited}, f)
}

// diagnoseAuth returns a finding and a fix if err is an authentication or authorization error.
func diagnoseAuth(err error) (found, fix string) {
	var failed *client.Error
	if !errors.As(err, &failed) || failed.WireError == nil {
		return "", ""
	}
	const token = "a token that has the role admin, or reader with system scope (see docs/operating/users.md)"
	switch failed.Code {
	case wire.CodeUnauthenticated:
		return "it is running, but requires authentication: " + failed.Message, "log in (treenode login), or pass --token-file with " + token
	case wire.CodeForbidden:
		return "it is running, but denies access: " + failed.Message, "use " + token
	case wire.CodeNotAdmitted:
		return "it is running, but does not serve this caller", failed.Message
	default:
		return "", ""
	}
}
