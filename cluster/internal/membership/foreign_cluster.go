package membership

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/signal"
)

// A node that was once started without Config.Join has bootstrapped its own
// cluster. If it is later given join addresses, it finds a foreign cluster there.
// Two clusters with data never merge: each keeps running and reports the other. An
// empty single-node cluster, however, dissolves ("gives itself up"):
//
//  1. It appends an entry that names the other cluster. If the state is still empty
//     at that entry, all later changes are rejected, so no acknowledged change is
//     ever lost.
//  2. The contents of the data directory move to replaced-by-INSTANCE.
//  3. The node becomes a new server without a cluster, and joins as usual.
//
// If this is interrupted, the next process to open the directory resumes it.
//
// # Which cluster survives
//
// Clusters that find each other must not all dissolve. So a cluster announces its
// intent (peer.Hello.Leaving) before it queries the other, and proceeds only if the
// other is not leaving too. In any cycle of clusters, the last one to announce
// finds the next one leaving. The survivor is deterministic: among clusters that
// could all dissolve, the one with the lowest ID waits for the others to do so.

const (
	// foreignCheckInterval is how often a member checks whether its join addresses
	// lead to another cluster.
	foreignCheckInterval = 10 * time.Second
	// yieldTimeout is how long the cluster with the lower ID waits for the other to
	// dissolve. The other never will if its own join addresses do not lead here.
	yieldTimeout = 5 * time.Second
	// unreachableTimeout is how long an empty cluster waits for unreachable join
	// addresses before it joins another empty cluster. A cluster with data may be
	// at those addresses.
	unreachableTimeout = 30 * time.Second
)

// OtherCluster is a foreign cluster found at one of the node's join addresses.
type OtherCluster struct {
	ClusterID string
	Peer      string // peer address of one of its nodes
	NodeID    string // that node's ID
}

// foreignClusters holds what a node knows about other clusters.
type foreignClusters struct {
	found atomic.Pointer[[]OtherCluster]
	// leaving is the leader term in which this cluster may be dissolving. By the
	// next term, the outcome is known.
	leaving atomic.Pointer[replica.Term]
	// blockedReason is what prevents this cluster from dissolving, or nil.
	blockedReason atomic.Pointer[string]

	// Used only by the WatchOtherClusters goroutine:
	started   time.Time
	firstSeen map[string]time.Time // when each cluster that could also dissolve was first seen
	logged    []OtherCluster       // the clusters last written to the log output
}

// WatchOtherClusters checks the join addresses for other clusters until the node stops.
func (m *Membership) WatchOtherClusters() {
	m.foreign.started, m.foreign.firstSeen = time.Now(), map[string]time.Time{}
	for {
		interval := roster.SearchInterval
		if m.Settled() && signal.Closed(m.Roster.Cleared()) {
			members, allResponded := m.findForeignMembers()
			var blocked error
			if m.ReasonToStay() == "" {
				blocked = m.maybeDissolve(members, allResponded)
			} else if servers, err := m.Replica.Configured(); err == nil && (len(servers) > 1 || !m.Replica.View().Tree.Empty()) {
				interval = foreignCheckInterval // this cluster will never dissolve
			}
			m.setBlockedReason(blocked)
		}
		if id := m.Replica.View().GivenUpFor(); id != "" {
			m.Replica.Stop(&errs.GivenUp{ClusterID: id})
			return
		}
		select {
		case <-m.Replica.Stopped():
			return
		case <-time.After(interval):
		}
	}
}

// findForeignMembers queries the join addresses. It returns the members of other
// clusters, and whether every address responded.
func (m *Membership) findForeignMembers() (members []peer.Hello, allResponded bool) {
	responses, problems := m.Roster.GreetAll(m.Join)
	reason := m.ReasonToStay()
	var found []OtherCluster
	for _, h := range responses {
		if !h.Member || h.ClusterID == m.Owner.ClusterID() {
			continue
		}
		members = append(members, h)
		willDissolve := reason != "" && (h.Yields || h.Leaving)
		if !willDissolve {
			found = append(found, OtherCluster{h.ClusterID, h.Peer, h.NodeID})
		}
	}
	for _, o := range m.OtherClusters() {
		// Assume that an unreachable node has not changed clusters. A closed port shows that the node was stopped.
		err, unreachable := problems[o.Peer]
		mayRun := unreachable && fault.OfConnection(err) != fault.ConnectionRefused
		if mayRun && !slices.ContainsFunc(found, func(f OtherCluster) bool { return f.Peer == o.Peer }) {
			found = append(found, o)
		}
	}
	slices.SortFunc(found, func(a, b OtherCluster) int { return cmp.Compare(a.Peer, b.Peer) })
	m.foreign.found.Store(&found)
	if reason != "" && !slices.Equal(m.foreign.logged, found) {
		m.foreign.logged = found
		if len(found) == 0 {
			return members, len(problems) == 0
		}
		m.Log.Warn("the --join addresses lead to another cluster; this node stays in its own cluster", "other", Describe(found), "own", m.Owner.ClusterID(), "reason", reason)
	}
	return members, len(problems) == 0
}

// setBlockedReason records why this cluster cannot dissolve yet. A nil err clears
// the reason.
func (m *Membership) setBlockedReason(err error) {
	previous := m.foreign.blockedReason.Load()
	if err == nil {
		m.foreign.blockedReason.Store(nil)
		return
	}
	reason := "its own cluster has no data, but it can't join the other one: " + err.Error()
	if m.foreign.blockedReason.Store(&reason); previous == nil || *previous != reason {
		m.Log.Info("this node's cluster is empty, but the node cannot join the other cluster yet", "reason", err)
	}
}

// OtherClusters returns the foreign clusters that the last check found at the join
// addresses.
func (m *Membership) OtherClusters() []OtherCluster {
	if found := m.foreign.found.Load(); found != nil {
		return *found
	}
	return nil
}

// Describe formats the clusters and their addresses for a message.
func Describe(all []OtherCluster) string {
	var parts []string
	for _, o := range all {
		node := "a node"
		if o.NodeID != "" {
			node = "node " + o.NodeID
		}
		parts = append(parts, node+" at "+o.Peer+" belongs to cluster "+o.ClusterID)
	}
	return strings.Join(parts, ", ")
}

// ReasonToStay returns the reason why this cluster will not dissolve in order to join
// another, or "" if it is willing to.
func (m *Membership) ReasonToStay() string {
	servers, err := m.Replica.Configured()
	v := m.Replica.View()
	switch {
	case len(m.Join) == 0:
		return "this node has no --join addresses"
	case err != nil, m.Replica.Leads() == nil && len(servers) == 1:
		return "this node's cluster has no leader yet"
	case len(servers) != 1:
		return fmt.Sprintf("this node's cluster has %d members", len(servers))
	case !v.Tree.Empty():
		return "this node's cluster has data"
	}
	return ""
}

// IsLeaving reports whether this cluster may be dissolving. If so, no node may join
// it and no cluster may dissolve in its favor.
func (m *Membership) IsLeaving() bool {
	if m.Replica.View().GivenUpFor() != "" {
		return true
	}
	servers, err := m.Replica.Configured()
	if err != nil || len(servers) != 1 {
		return false
	}
	l := m.Replica.Leads() // without a leader, the log may be ahead of the state
	return l == nil || l == m.foreign.leaving.Load()
}

// maybeDissolve dissolves this cluster in favor of the cluster of one of members,
// unless this one should survive. It returns an error if something prevents that.
// Unless allResponded is set, a better choice may be at an unreachable address.
func (m *Membership) maybeDissolve(members []peer.Hello, allResponded bool) error {
	if len(members) == 0 {
		return nil
	}
	to := slices.MinFunc(members, func(a, b peer.Hello) int {
		if a.Yields != b.Yields {
			if b.Yields {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.ClusterID, b.ClusterID)
	})
	if to.Yields && !allResponded && time.Since(m.foreign.started) < unreachableTimeout {
		return nil
	}
	if to.Yields && to.ClusterID > m.Owner.ClusterID() {
		since, seen := m.foreign.firstSeen[to.ClusterID]
		if !seen {
			m.foreign.firstSeen[to.ClusterID] = time.Now()
		}
		if !seen || time.Since(since) < yieldTimeout {
			return nil
		}
	}
	return m.dissolve(to)
}

func (m *Membership) dissolve(to peer.Hello) error {
	m.Gate.Lock() // block joins meanwhile
	defer m.Gate.Unlock()
	l := m.Replica.Leads()
	if l == nil || m.ReasonToStay() != "" {
		return nil
	}
	m.foreign.leaving.Store(l)
	if err := m.checkJoinable(to); err != nil {
		m.foreign.leaving.Store(nil)
		return err
	}
	_, err := m.Gate.WriteLocked(func(at tree.Time) []byte { return fsm.EncodeGiveUp(at, to.ClusterID) })
	if errs.CodeIn(err) != errs.OutcomeUnknown && m.Replica.View().GivenUpFor() == "" {
		m.foreign.leaving.Store(nil) // another change was committed first
	}
	if err == nil && m.Replica.View().GivenUpFor() != "" {
		m.Log.Info("this node's cluster is empty; dissolving it to join another one", "own", m.Owner.ClusterID(), "other", to.ClusterID, "at", to.Peer)
	}
	return err
}

// checkJoinable returns nil if the other cluster is not dissolving and would accept
// this node.
func (m *Membership) checkJoinable(to peer.Hello) error {
	h, err := m.Roster.GreetNode(context.Background(), to.Peer, "")
	switch {
	case err != nil:
		return err
	case h.ClusterID != to.ClusterID || h.Leaving:
		return errs.New(errs.NotReady, nil, "the other cluster, %s, may also be about to dissolve", to.ClusterID)
	case h.NodeID == m.NodeID:
		return errs.New(errs.MemberExists, nil, "the node at %s has the same node id as this one, %s", h.Peer, h.NodeID)
	case h.NeedsToken && m.JoinToken == "":
		return errs.New(errs.Forbidden, nil, "node %s requires a join token (create one with treenode cluster token new)", h.NodeID)
	case h.Level > m.Level:
		return errs.New(errs.NotReady, nil, "node %s (version %s) writes entries that this node may be unable to read; upgrade this node first", h.NodeID, h.Version)
	}
	return nil
}

// DissolveBlocker returns what prevents this cluster from dissolving although it is
// willing to, or "" if nothing does.
func (m *Membership) DissolveBlocker() string {
	if reason := m.foreign.blockedReason.Load(); reason != nil {
		return *reason
	}
	return ""
}
