package offline

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// Recovery holds the options for turning a surviving member into a new cluster.
type Recovery struct {
	// Advertise and Progress are as in Restoration.
	Advertise string
	Progress  func(bytes int64)
	// Raise is how much the numbers are raised. The zero value selects DefaultRaise.
	Raise fsm.Raise
	// Now is the current time.
	Now time.Time
}

// LastTime returns the log time of the newest entry in a state.
func LastTime(v *fsm.View) time.Time { return time.UnixMicro(int64(v.LogTime())).UTC() }

// Last returns the newest state of the directory. It applies all entries, even
// those not known to be committed, because they may have been acknowledged.
func (d *Directory) Last() (*fsm.View, error) {
	index, v, err := d.oldestState()
	if err != nil {
		return nil, err
	}
	err = d.replay(index, v, d.newestIndex(), func(_ uint64, _ *raft.Log, next *fsm.View) error {
		v = next
		return nil
	})
	return v, err
}

// Recover turns the directory of a member whose cluster has permanently lost its
// majority into a new single-node cluster. The cluster starts with the state from
// Last, with raised numbers, closed pools and a new ID as for Restore. Changes that
// only the lost members had are lost, even if they were acknowledged.
//
// The new files are encrypted with the keys that the Directory was opened with. The
// old files are preserved (Founded.Replaced). Afterwards, d still shows the old
// contents and should be closed. The error is a *cluster.Error. Recover fails if it
// cannot reach the end of the log, or if the directory shows that its state is
// wrong.
func (d *Directory) Recover(r Recovery) (_ Founded, err error) {
	report := d.Report()
	switch {
	case d.diverged != nil:
		return Founded{}, fail(cluster.CodeHalted, d.diverged, "the state in %s differs from that of most members; recover from another member, or if none is left, remove %s and try again",
			d.Path, filepath.Join(d.Path, datadir.DivergedFile))
	case len(report.Damage) > 0:
		return Founded{}, fail(cluster.CodeInternal, nil, "%s is damaged: %s", d.Path, report.Damage[0])
	case len(report.Contradictions) > 0:
		return Founded{}, fail(cluster.CodeInternal, nil, "%s contradicts itself: %s", d.Path, report.Contradictions[0])
	case d.identity.ClusterID == "" || len(report.Members) == 0:
		return Founded{}, fail(cluster.CodeInvalid, nil, "%s belongs to a node that has not joined a cluster yet", d.Path)
	}
	v, err := d.Last()
	if err != nil {
		return Founded{}, err
	}
	if r.Raise == (fsm.Raise{}) {
		r.Raise = DefaultRaise(v, LastTime(v), r.Now)
	}
	if r.Advertise == "" {
		r.Advertise = defaultAdvertise
		for _, m := range report.Members {
			if m.RaftID == d.identity.RaftID() {
				r.Advertise = m.Peer
			}
		}
	}
	// Hold the log's lock until all old files have been moved.
	path, engine, err := datadir.LogAt(d.Path, "")
	if err != nil {
		return Founded{}, cluster.WrapDirectoryError(err)
	}
	locked, err := logstore.Open(path, logstore.Options{Engine: engine, Keys: atrest.NewRing(d.keys)})
	if err != nil {
		return Founded{}, fail(cluster.CodeInvalid, markDiskFailure(err), "data directory %s", d.Path)
	}
	defer func() { err = errors.Join(err, locked.Close()) }()
	var members []string
	for _, m := range report.Members {
		members = append(members, peer.NodeOf(m.RaftID))
	}
	f := newCluster{
		dataDir: d.Path, nodeID: d.identity.NodeID, advertise: r.Advertise, engine: d.engine,
		view: v, term: max(report.Term, report.LastTerm), progress: r.Progress, keys: d.keys, members: members,
	}
	return f.create(r.Raise)
}
