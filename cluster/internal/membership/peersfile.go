package membership

import (
	"reflect"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
)

// PersistPeers rewrites peers.json after every configuration change, until the node
// stops.
func (m *Membership) PersistPeers() {
	saved, err := datadir.ReadPeers(m.DataDir)
	if err != nil {
		m.Log.Warn("recreating the list of peers", "error", err)
	}
	for {
		current := datadir.Peers{ClusterID: m.Owner.ClusterID(), RaftID: m.Self}
		if servers, err := m.Replica.Servers(); err == nil && len(servers) > 0 {
			current.Members = peersOf(servers)
			saved.Format, saved.Sum = 0, "" // ignore these in the comparison
			if !reflect.DeepEqual(current, saved) {
				if err := current.Save(m.DataDir); err != nil {
					m.Log.Warn("cannot save the list of peers", "error", err)
				} else {
					saved = current
				}
			}
		}
		select {
		case <-m.Replica.MembersChanged():
			if m.OnMembersChanged != nil {
				m.OnMembersChanged()
			}
		case <-m.Replica.Stopped():
			return
		}
	}
}

func peersOf(servers []raft.Server) []datadir.Peer {
	members := make([]datadir.Peer, len(servers))
	for i, s := range servers {
		members[i] = datadir.Peer{RaftID: string(s.ID), Peer: string(s.Address)}
	}
	return members
}
