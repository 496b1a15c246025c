package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// A node that was started once without Config.Join has begun a cluster of its own. Told to
// join others later, it finds another cluster there. Two clusters that have something never
// become one: each goes on, and says that the other one is there. One that is this node
// alone and has nothing gives itself up:
//
//  1. An entry in its own log says for which cluster. If the state is still empty at that
//     entry, every later change is refused, so that no acknowledged one is ever lost.
//  2. What is in the data directory goes to replaced-by-INSTANCE.
//  3. The node is another server without a cluster, and joins like any other.
//
// Whoever opens the directory goes on where that ended.
//
// # Who stays
//
// Clusters that find each other must not all give themselves up. So one that is about to
// says so (peer.Hello.Leaving) before it asks the other one, and goes on only if that one
// does not say it, too. Around any ring of clusters, the last one to say it finds the next
// one leaving. Which one stays is no matter of chance: of those that would all give
// themselves up for another, the smallest id waits for the others to do it.

const (
	// elsewhereInterval is how often a member looks whether its join addresses lead to
	// another cluster.
	elsewhereInterval = 10 * time.Second
	// yieldPatience is how long a cluster with a smaller id waits for the other one to give
	// itself up, which that does not do if it was not told of this one.
	yieldPatience = 5 * time.Second
	// silentPatience is how long one that has nothing waits for join addresses that do not
	// answer, before it takes another one that has nothing: who is there may have something.
	silentPatience = 30 * time.Second
)

// OtherCluster is a cluster at the addresses that a node was told to join, and not the
// node's own.
type OtherCluster struct {
	ClusterID string
	Peer      string // where a node of it answers
	NodeID    string // of that node; empty if an older version does not tell it
}

// others is what a node knows of other clusters.
type others struct {
	found atomic.Pointer[[]OtherCluster]
	// leaving is the leadership in which this node's cluster may give itself up. In the
	// next one it is known whether it did.
	leaving atomic.Pointer[replica.Term]
	// held is what keeps it from that although it would; nil for nothing.
	held atomic.Pointer[string]

	// By the goroutine of watchElsewhere:
	begun  time.Time
	rivals map[string]time.Time // since when others are seen that would give themselves up
	told   []OtherCluster       // that the log has
}

// WatchElsewhere looks for other clusters for as long as the node runs.
func (m *Membership) WatchElsewhere() {
	m.others.begun, m.others.rivals = time.Now(), map[string]time.Time{}
	for {
		pause := roster.LookInterval
		if m.Settled() && signal.Closed(m.Roster.Seated()) {
			others, all := m.lookElsewhere()
			var held error
			if m.StaysFor() == "" {
				held = m.giveUpFor(others, all)
			} else if servers, err := m.Replica.Configured(); err == nil && (len(servers) > 1 || !m.Replica.View().Tree.Empty()) {
				pause = elsewhereInterval // for good
			}
			m.holdBack(held)
		}
		if id := m.Replica.View().GivenUpFor(); id != "" {
			m.Replica.Stop(&errs.GivenUp{ClusterID: id})
			return
		}
		select {
		case <-m.Replica.Stopped():
			return
		case <-time.After(pause):
		}
	}
}

// lookElsewhere greets the join addresses and returns the members of other clusters. All is
// whether everybody has answered.
func (m *Membership) lookElsewhere() (others []peer.Hello, all bool) {
	answers, problems := m.Roster.GreetAll(m.Join)
	why := m.StaysFor()
	var found []OtherCluster
	for _, h := range answers {
		if !h.Member || h.ClusterID == m.Owner.ClusterID() {
			continue
		}
		others = append(others, h)
		if why == "" || !h.Yields && !h.Leaving { // else that one gives itself up
			found = append(found, OtherCluster{h.ClusterID, h.Peer, h.NodeID})
		}
	}
	for addr, err := range problems {
		// Members of before LevelRules do not answer to other clusters, but say which is theirs.
		var refused *peer.Error
		var id string
		if errors.As(err, &refused) && refused.Code == peer.CodeOtherCluster {
			if _, err := fmt.Sscanf(refused.Message, "this node belongs to cluster %q", &id); err == nil {
				found = append(found, OtherCluster{ClusterID: id, Peer: addr})
			}
		}
	}
	for _, o := range m.OtherClusters() { // who is silent belongs where it did
		if _, silent := problems[o.Peer]; silent && !slices.ContainsFunc(found, func(f OtherCluster) bool { return f.Peer == o.Peer }) {
			found = append(found, o)
		}
	}
	slices.SortFunc(found, func(a, b OtherCluster) int { return cmp.Compare(a.Peer, b.Peer) })
	m.others.found.Store(&found)
	if why != "" && !slices.Equal(m.others.told, found) {
		m.others.told = found
		if len(found) == 0 {
			return others, len(problems) == 0
		}
		m.Log.Warn("the join addresses lead to another cluster; this one goes on by itself", "other", Describe(found), "own", m.Owner.ClusterID(), "reason", why)
	}
	return others, len(problems) == 0
}

// holdBack notes why this node's cluster does not give itself up although it would.
func (m *Membership) holdBack(err error) {
	was := m.others.held.Load()
	if err == nil {
		m.others.held.Store(nil)
		return
	}
	why := "its own cluster has nothing, and it can't join the other one: " + err.Error()
	if m.others.held.Store(&why); was == nil || *was != why {
		m.Log.Info("this node does not join another cluster yet", "reason", err)
	}
}

// OtherClusters are those at the join addresses, at the last look.
func (m *Membership) OtherClusters() []OtherCluster {
	if found := m.others.found.Load(); found != nil {
		return *found
	}
	return nil
}

// Describe says which clusters are where.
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

// StaysFor says why this node's cluster does not give itself up; empty if it would.
func (m *Membership) StaysFor() string {
	servers, err := m.Replica.Configured()
	v := m.Replica.View()
	switch {
	case len(m.Join) == 0:
		return "it was not told to join others"
	case err != nil || m.Replica.Leads() == nil && len(servers) == 1:
		return "it has no leader yet"
	case len(servers) != 1:
		return fmt.Sprintf("it has %d members", len(servers))
	case !v.Tree.Empty():
		return "it has data"
	case v.Tree.Rules() < tree.RulesSecond:
		return fmt.Sprintf("its log has no entries of level %d yet", fsm.LevelRules)
	}
	return ""
}

// IsLeaving reports whether nobody may join this node's cluster, or give itself up for it.
func (m *Membership) IsLeaving() bool {
	if m.Replica.View().GivenUpFor() != "" {
		return true
	}
	servers, err := m.Replica.Configured()
	if err != nil || len(servers) != 1 {
		return false
	}
	l := m.Replica.Leads() // without one, the log may have more than the state
	return l == nil || l == m.others.leaving.Load()
}

// giveUpFor gives this node's cluster up for one of the others, if it is not the one to
// stay. The error is what is in the way. All is whether everybody has answered who might
// belong to a better one.
func (m *Membership) giveUpFor(others []peer.Hello, all bool) error {
	if len(others) == 0 {
		return nil
	}
	to := slices.MinFunc(others, func(a, b peer.Hello) int {
		if a.Yields != b.Yields {
			if b.Yields {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.ClusterID, b.ClusterID)
	})
	if to.Yields && !all && time.Since(m.others.begun) < silentPatience {
		return nil
	}
	if to.Yields && to.ClusterID > m.Owner.ClusterID() {
		since, seen := m.others.rivals[to.ClusterID]
		if !seen {
			m.others.rivals[to.ClusterID] = time.Now()
		}
		if !seen || time.Since(since) < yieldPatience {
			return nil
		}
	}
	return m.giveUp(to)
}

func (m *Membership) giveUp(to peer.Hello) error {
	m.Gate.Lock() // nobody is taken in meanwhile
	defer m.Gate.Unlock()
	l := m.Replica.Leads()
	if l == nil || m.StaysFor() != "" {
		return nil
	}
	m.others.leaving.Store(l)
	if err := m.takesIn(to); err != nil {
		m.others.leaving.Store(nil)
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), peer.ChangeTimeout)
	defer cancel()
	_, err := m.Gate.WriteLocked(ctx, fsm.LevelRules, func(at tree.Time) []byte { return fsm.EncodeGiveUp(at, to.ClusterID) })
	if errs.CodeIn(err) != errs.OutcomeUnknown && m.Replica.View().GivenUpFor() == "" {
		m.others.leaving.Store(nil) // something came in before
	}
	if err == nil && m.Replica.View().GivenUpFor() != "" {
		m.Log.Info("this node's own cluster has nothing and gives itself up, to join another one", "own", m.Owner.ClusterID(), "other", to.ClusterID, "at", to.Peer)
	}
	return err
}

// takesIn returns nil if another cluster stays, and would take this node in.
func (m *Membership) takesIn(to peer.Hello) error {
	h, err := m.Roster.GreetNode(context.Background(), to.Peer, "")
	switch {
	case err != nil:
		return err
	case h.ClusterID != to.ClusterID || h.Leaving:
		return errs.New(errs.NotReady, nil, "cluster %s may give itself up, too", to.ClusterID)
	case h.NodeID == m.NodeID:
		return errs.New(errs.MemberExists, nil, "the node at %s has the id %s as well", h.Peer, h.NodeID)
	case h.NeedsToken && m.JoinToken == "":
		return errs.New(errs.Forbidden, nil, "node %s lets nobody in without a join token (treenode cluster token new)", h.NodeID)
	case roster.LevelOf(h) > m.Level:
		return errs.New(errs.NotReady, nil, "node %s (version %s) writes entries that this one may not read; upgrade this one first", h.NodeID, h.Version)
	}
	return nil
}

// HeldBack is what keeps this node's cluster from giving itself up although it would; empty for
// nothing.
func (m *Membership) HeldBack() string {
	if why := m.others.held.Load(); why != nil {
		return *why
	}
	return ""
}
