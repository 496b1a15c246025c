package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/internal/fault"
)

// A node with a corrupt directory rejoins as a new server with an empty directory, and
// is rebuilt from the other members. Each step is durable before the next begins, so
// the next start resumes after a crash:
//
//  1. The corruption is recorded in damage.json. The directory is no longer used.
//  2. The leader confirms that it has a majority without this server (requestRebuild).
//     Until then nothing is modified, because this may be the only copy.
//  3. The quarantine path and the new server's ID are added to damage.json.
//  4. The log, the snapshots and node.json are moved to damaged-TIME-N.
//  5. node.json is written for the new server, which may join but not bootstrap.
//  6. damage.json is deleted.
//  7. The node opens and asks to join. The leader removes the old server, adds the
//     new one, and promotes it once it has caught up.

// recoveryPollInterval is how often pruneQuarantined checks whether the node has recovered.
const recoveryPollInterval = time.Second

// quarantine performs steps 2 to 6 if the directory has a damage.json, and does nothing otherwise. An
// error explains why it cannot finish yet. It opens the peer port, which must be free.
func (c *Config) quarantine(ctx context.Context, listen func() (peer.Network, error)) error {
	m, err := datadir.ReadMark(c.DataDir)
	if err != nil || m == nil {
		return err
	}
	if m.Aside == "" {
		clusterID, err := c.requestRebuild(ctx, listen)
		if err != nil {
			return err
		}
		if err := m.PlanQuarantine(c.DataDir, clusterID); err != nil {
			return err
		}
		if err := errors.Join(c.afterQuarantineStep("agreed"), m.Save(c.DataDir), c.afterQuarantineStep("planned")); err != nil {
			return err
		}
	}
	c.Logger.Warn("quarantining the corrupt data directory", "cause", m.Err(), "to", c.path(m.Aside), "new", c.NodeID+"@"+m.Instance)
	if err := m.Quarantine(c.DataDir, c.afterQuarantineStep); err != nil {
		return fmt.Errorf("quarantining %s: %w", c.DataDir, err)
	}
	id := datadir.Identity{Format: datadir.FormatPlain, NodeID: c.NodeID, Instance: m.Instance, ClusterID: m.ClusterID, Joining: true}
	if err := errors.Join(c.afterQuarantineStep("moved"), id.Save(c.DataDir), c.afterQuarantineStep("named")); err != nil {
		return err
	}
	return errors.Join(datadir.RemoveMark(c.DataDir), c.afterQuarantineStep("done"))
}

// afterQuarantineStep lets tests interrupt quarantine after the named step.
func (c *Config) afterQuarantineStep(name string) error {
	failpoint.Reach(failpoint.QuarantineStep)
	if c.quarantineHook == nil {
		return nil
	}
	return c.quarantineHook(name)
}

var errOnlyCopy = fault.Mark(fault.OnlyCopy, errs.New(errs.NotReady, nil, "no other member is known that could have another copy"))

// requestRebuild asks the other members to confirm that the cluster has a majority without this server,
// and returns the cluster ID.
func (c *Config) requestRebuild(ctx context.Context, listen func() (peer.Network, error)) (clusterID string, err error) {
	known, err := datadir.ReadPeers(c.DataDir)
	if err != nil {
		c.Logger.Warn("the list of peers can't be read", "error", err)
	}
	selfID := known.RaftID
	if id, err := datadir.Read(c.DataDir, c.NodeID); err == nil {
		selfID, known.ClusterID = id.RaftID(), id.ClusterID
	}
	network, err := listen()
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, network.Close()) }()
	addrs := append(known.Addresses(selfID), c.Join...)
	slices.Sort(addrs)
	addrs = slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == network.Addr() })
	if len(addrs) == 0 {
		return "", errOnlyCopy
	}
	if selfID == "" {
		selfID = c.NodeID // the leader also accepts a node ID
	}
	peers := roster.NewCaller(network, func(string) string { return "" })
	var failures []error
	var blocked error
	for _, addr := range addrs {
		hello, err := peers.Greet(ctx, addr)
		switch {
		case err != nil:
			failures = append(failures, err)
			continue
		case !hello.Member, known.ClusterID != "" && hello.ClusterID != known.ClusterID:
			failures = append(failures, fmt.Errorf("node %s at %s is not a member of this cluster", hello.NodeID, addr))
			continue
		}
		network.SetClusterID(hello.ClusterID)
		callCtx, cancel := context.WithTimeout(ctx, peer.ChangeTimeout)
		err = peers.Send(callCtx, addr, peer.VerbAdmin, roster.Admin{Op: "spare", ID: selfID, DataLost: true})
		cancel()
		if err == nil {
			return hello.ClusterID, nil
		}
		failures = append(failures, fmt.Errorf("node %s at %s: %w", hello.NodeID, addr, err))
		blocked = cmp.Or(blocked, roster.AwaitsRecovery(hello))
	}
	if blocked != nil {
		return "", blocked
	}
	return "", errs.New(errs.NotReady, errors.Join(failures...), "the other members cannot rebuild this node's data right now")
}

// pruneQuarantined waits until this node has recovered, then deletes old quarantined directories.
func (n *Node) pruneQuarantined() {
	tick := time.NewTicker(recoveryPollInterval)
	defer tick.Stop()
	for !n.isRecovered() {
		select {
		case <-tick.C:
		case <-n.replica.Stopped():
			return
		}
	}
	old, err := datadir.ExcessQuarantineDirs(n.config.DataDir)
	if err != nil {
		n.log.Warn("cannot list quarantined directories", "error", err)
		return
	}
	for _, dir := range old {
		n.log.Info("removing an old quarantined directory", "path", dir)
		if err := os.RemoveAll(dir); err != nil {
			n.log.Warn("cannot remove a quarantined directory", "error", err)
		}
	}
}

// isRecovered reports whether this server is a member, has a vote unless it is configured as a
// non-voter, and has caught up.
func (n *Node) isRecovered() bool {
	servers, err := n.replica.Servers()
	if err != nil || !slices.ContainsFunc(servers, func(s raft.Server) bool {
		return string(s.ID) == n.raftID && (s.Suffrage == raft.Voter || n.config.NonVoter)
	}) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), peer.HelloTimeout)
	defer cancel()
	return n.Ready(ctx) == nil
}
