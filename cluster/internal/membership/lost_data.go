package membership

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/fault"
)

// A voter that has lost its data must be rebuilt by a leader. If the other voters are no
// majority, there will never be one. Such a voter cannot find that out: it has no
// configuration that it can trust, and others like it do not respond. But it keeps asking
// the intact members for a rebuild, so these count the requests and report the result,
// which the voter repeats. The result is only advice; no decision depends on it.

// lostDataTTL is how long a request for a rebuild counts. It is longer than a round of
// requests in which several addresses do not respond.
const lostDataTTL = 30 * time.Second

// lostData holds when members last reported that their data is lost.
type lostData struct {
	mu       sync.Mutex
	reported map[raft.ServerID]time.Time
}

// noteLostData records that the members for which match returns true wait for a rebuild.
func (m *Membership) noteLostData(match func(raft.Server) bool) {
	servers, err := m.Replica.Servers()
	if err != nil {
		return // the node is stopping
	}
	m.lost.mu.Lock()
	defer m.lost.mu.Unlock()
	reported := map[raft.ServerID]time.Time{} // former members drop out
	for _, s := range servers {
		if match(s) && !m.Replica.IsSelf(s) {
			reported[s.ID] = time.Now()
		} else if at, ok := m.lost.reported[s.ID]; ok {
			reported[s.ID] = at
		}
	}
	m.lost.reported = reported
}

// MajorityLost returns a fault if so many voters have lost their data that the others can
// never elect a leader. Otherwise it returns the zero Fault.
func (m *Membership) MajorityLost() fault.Fault {
	m.lost.mu.Lock()
	reported := m.lost.reported // replaced, never modified
	m.lost.mu.Unlock()
	if _, _, hasLeader := m.Replica.Leader(); hasLeader || len(reported) == 0 {
		return fault.Fault{}
	}
	servers, err := m.Replica.Servers()
	if err != nil {
		return fault.Fault{}
	}
	voters := 0
	var lost []string
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if at, ok := reported[s.ID]; ok && time.Since(at) < lostDataTTL {
			lost = append(lost, peer.NodeOf(string(s.ID)))
		}
	}
	if len(lost) == 0 || voters-len(lost) > voters/2 {
		return fault.Fault{}
	}
	slices.Sort(lost)
	return fault.Fault{Code: fault.MajorityLost, Message: fmt.Sprintf(
		"the data of %s is lost or out of date, and the other voters (%d of %d) are no majority, so waiting does not help. "+
			"Unless that data can be brought back, run \"treenode recover\" on a node in which \"treenode inspect\" finds no damage, such as %s",
		strings.Join(lost, " and "), voters-len(lost), voters, m.NodeID)}
}
