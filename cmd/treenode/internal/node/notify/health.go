package notify

import (
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cmd/treenode/internal/node/diskspace"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// deadAfter is how long a node must be silent to be reported. An upgrade and most reboots take less.
const deadAfter = 5 * time.Minute

// addDeadNodes adds the followers that have been silent for deadAfter. A follower that has not responded to this leader
// yet counts as silent since the first scan that listed it. addDeadNodes returns those times for the next scan.
func (s *scan) addDeadNodes(stats *cluster.Stats, unheard map[string]time.Time) map[string]time.Time {
	next := map[string]time.Time{}
	alive := map[string]bool{stats.NodeID: true} // a reinstalled node is listed twice for a while
	for _, f := range stats.Followers {
		silent := f.Silent
		if !f.Heard {
			since, known := unheard[f.NodeID]
			if !known || s.first {
				since = s.now
			}
			next[f.NodeID] = since
			silent = s.now.Sub(since)
		}
		if silent < deadAfter {
			alive[f.NodeID] = true
		}
	}
	for _, f := range stats.Followers {
		if !alive[f.NodeID] {
			s.add(event{key: eventKey{kind: deadNode, node: f.NodeID}, text: literal(f.NodeID)})
		}
	}
	return next
}

// addDisk adds an event if the node's disk is low on space, and another once that has become critical.
func (s *scan) addDisk(node string, stats *cluster.Stats) {
	low, critical := eventKey{kind: fullDisk}, eventKey{kind: fullDisk, version: 1}
	space := stats.Disk.Space
	text := fmt.Sprintf("%s is nearly full: %d MiB (%d%%) are free", literal(node), space.Free>>20, 100*space.Free/max(1, space.Total))
	rejectsWrites := stats.Disk.IsLow || stats.Down == "disk"
	if rejectsWrites {
		text = literal(node) + " is full or read-only, so the node accepts no changes"
	}
	if rejectsWrites || diskspace.IsCritical(space) {
		s.add(event{key: critical, text: text})
		if s.isReported(critical) {
			s.reported[low] = s.now // an improvement needs no message
		}
	} else if diskspace.IsLow(space) {
		s.add(event{key: low, text: text})
	}
}

// addCertificates adds an event if "treenode doctor" warns of the node's certificate that expires first.
func (s *scan) addCertificates(node string, all []peer.Certificate) {
	if len(all) == 0 {
		return
	}
	first := slices.MinFunc(all, func(a, b peer.Certificate) int { return a.Ends.Compare(b.Ends) })
	member := wire.Member{ID: literal(node), Certificates: []wire.Certificate{{Use: first.Use, Ends: first.Ends}}}
	for _, warning := range diagnosis.Warnings([]wire.Member{member}, s.now) {
		s.add(event{key: eventKey{kind: expiringCertificate}, text: warning})
	}
}
