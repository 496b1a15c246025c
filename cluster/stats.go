package cluster

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/checkpoint"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/disk"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/propose"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/cluster/snapstore"
)

// Stats is what a node tells of itself to who watches it, without asking anyone
// and without touching the disk.
type Stats struct {
	Status
	// Down is why there is no node: "damage", "disk", "diverged", "removed" or
	// "other"; empty while there is one.
	Down string
	// FirstLog and LastLog are the indexes that the log has; 0 for none.
	FirstLog, LastLog uint64
	// Voters and NonVoters are the members of the configuration.
	Voters, NonVoters int
	// Followers are the other members, as a leader knows them; nil on others.
	Followers []Follower
	// Proposing are the commands inside Propose; Queued those of them that wait to
	// be put into the log here, Forwarding those that wait to be sent to the leader.
	// QueueMax bounds either. Large commands, which wait apart, are in Proposing only.
	Proposing, Queued, Forwarding, QueueMax int
	// QueuedBytes and ForwardingBytes are what those that wait weigh, QueueBytesMax
	// bounds either. ProposingBytes is what all of Proposing weigh.
	ProposingBytes, QueuedBytes, ForwardingBytes, QueueBytesMax int64
	// Waiting are the claims that wait for their turn, as the leader knows them; 0 on others.
	Waiting int
	// WaitingBytes is the approximate memory of the waiting requests here and, on a leader, of the queue.
	WaitingBytes int64
	// Snapshot is the newest snapshot that this process has written or found.
	Snapshot SnapshotStats
	// Checkpoint is the newest one that this process has applied.
	Checkpoint CheckpointStats
	// Disk is what the file system had when it was last looked at.
	Disk DiskStats
	// Clocks are by how much the members' clocks are ahead of the agreed time, as a
	// leader has compared them last, by node id; nil on others.
	Clocks map[string]time.Duration
}

// Follower is a member as the leader knows it.
type Follower struct {
	NodeID string
	// Heard is false where it has not answered since this node leads.
	Heard bool
	// Match is the last entry that it has for certain, Lag how many the leader has
	// beyond it.
	Match, Lag uint64
	// Silent is the time since its last answer; 0 where it was not heard of.
	Silent time.Duration
}

// SnapshotStats describes a snapshot. Its Index is 0 where there is none.
type SnapshotStats = snapstore.Stats

// CheckpointStats describes a checkpoint. Its Index is 0 where there is none.
type CheckpointStats = checkpoint.Stats

// DiskStats describes the file system of the data directory.
type DiskStats = disk.Stats

// Stats returns what the node tells of itself.
func (n *Node) Stats() Stats {
	way := n.proposer.Stats()
	s := Stats{
		Status: n.Status(), LastLog: n.replica.LastIndex(), FirstLog: n.replica.FirstIndex(),
		Proposing: way.Proposing, Queued: way.Queued, Forwarding: way.Forwarding, QueueMax: propose.QueueMax,
		ProposingBytes: way.ProposingBytes, QueuedBytes: way.QueuedBytes, ForwardingBytes: way.ForwardingBytes, QueueBytesMax: propose.QueueBytesMax,
		Waiting: way.Waiting, WaitingBytes: way.WaitingBytes,
		Disk: n.disk.Stats(),
	}
	s.Snapshot = n.replica.NewestSnapshot()
	s.Checkpoint = n.checkpoints.Last()
	servers, err := n.replica.Servers()
	if err != nil {
		return s
	}
	leads := n.replica.State() == raft.Leader
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			s.Voters++
		} else {
			s.NonVoters++
		}
		if leads && !n.replica.IsSelf(server) {
			s.Followers = append(s.Followers, n.follower(server, s.Term, s.LastLog))
		}
	}
	if leads {
		s.Clocks = n.roster.Clocks()
	}
	return s
}

func (n *Node) follower(server raft.Server, term, last uint64) Follower {
	f := Follower{NodeID: peer.NodeOf(string(server.ID)), Lag: last}
	if known, ok := n.replica.Follower(term, server.ID); ok {
		f.Heard, f.Match, f.Silent = true, known.Match, time.Since(known.Contact)
		f.Lag = last - min(last, known.Match)
	}
	return f
}

// Stats is Node.Stats; of a node that is down it has why, and little else.
func (s *Supervised) Stats() Stats {
	var stats Stats
	n, t := s.node.Load(), s.trouble.Load()
	if n != nil {
		stats = n.Stats()
	}
	stats.Status = s.Status()
	if n == nil {
		stats.Down = "other"
		if t != nil {
			stats.Down = downFor(t.err)
		}
	}
	return stats
}

func downFor(cause error) string {
	switch d := new(Divergence); {
	case cause == nil:
		return "other"
	case datadir.DamageIn(cause) != nil:
		return "damage"
	case disk.IsCause(cause):
		return "disk"
	case errors.As(cause, &d):
		return "diverged"
	case errors.Is(cause, replica.ErrRemoved):
		return "removed"
	}
	return "other"
}
