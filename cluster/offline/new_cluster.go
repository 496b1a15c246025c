package offline

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/raftfix"
	"github.com/treenode/treenode/cluster/snapstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// founding is a cluster of one node that begins with a state.
type founding struct {
	dataDir, nodeID string
	advertise       string
	engine          logstore.Engine
	view            *fsm.View
	term            uint64
	progress        func(bytes int64) // nil for none
	keys            *atrest.Keys      // that it is encrypted with; nil for none
	members         []string          // of the cluster before, as far as they are known
}

// returnLife is for how long the other nodes of a new cluster may join it without a token.
const returnLife = 7 * 24 * time.Hour

// expecting notes in the state that the other nodes will come: they have no join tokens, as
// nobody could make any.
func (f founding) expecting() (*fsm.View, error) {
	at := max(f.view.LogTime(), tree.Time(time.Now().UnixMicro()))
	tokens := []fsm.JoinToken{{ID: fsm.FoundersID}}
	for _, node := range f.members {
		if node != f.nodeID {
			tokens = append(tokens, fsm.JoinToken{ID: fsm.ReturnID(node), Node: node})
		}
	}
	for i := range tokens {
		tokens[i].Expires = at + tree.Time(returnLife.Microseconds())
		if _, err := rand.Read(tokens[i].Hash[:]); err != nil { // nobody has the secret of that
			return nil, err
		}
	}
	return f.view.WithJoinTokens(at, tokens...), nil
}

// Founded is a cluster that was made in a data directory.
type Founded struct {
	DataDir   string `json:"data_dir"`
	ClusterID string `json:"cluster_id"`
	NodeID    string `json:"node_id"`
	RaftID    string `json:"raft_id"`
	RaftLog   string `json:"raft_log"`
	// Index and the others are of the state that the cluster begins with.
	Index     uint64         `json:"index"`
	Term      uint64         `json:"term"`
	Revision  uint64         `json:"revision"`
	Digest    datadir.Digest `json:"digest"`
	Providers int            `json:"providers"`
	Consumers int            `json:"consumers"`
	// RaisedBy is how much higher its numbers are than those of the state that it
	// was made of.
	RaisedBy Raised `json:"raised_by"`
	// Replaced is where what was in the directory before is now; empty for nothing.
	Replaced string `json:"replaced,omitempty"`
}

// Raised is a fsm.Raise.
type Raised struct {
	Generations uint64 `json:"generations"`
	Index       uint64 `json:"index"`
	Revision    uint64 `json:"revision"`
}

// write writes everything below datadir.FoundingDir.
func (f founding) write() (_ Founded, err error) {
	if err := os.MkdirAll(f.dataDir, 0o700); err != nil {
		return Founded{}, err
	}
	dir := filepath.Join(f.dataDir, datadir.FoundingDir)
	if err := os.RemoveAll(dir); err != nil {
		return Founded{}, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if err := os.Mkdir(dir, 0o700); err != nil {
		return Founded{}, err
	}
	instance, err := datadir.NewInstance()
	if err != nil {
		return Founded{}, err
	}
	clusterID, err := uuid.NewRandom()
	if err != nil {
		return Founded{}, err
	}
	id := datadir.Identity{Format: datadir.Format(f.keys != nil), NodeID: f.nodeID, Instance: instance, ClusterID: clusterID.String(), Logged: true}
	if err := f.writeLog(dir); err != nil {
		return Founded{}, err
	}
	digest, err := f.writeSnapshot(dir, id.RaftID())
	if err != nil {
		return Founded{}, err
	}
	if err := id.Save(dir); err != nil {
		return Founded{}, err
	}
	t := f.view.Tree
	return Founded{
		DataDir: f.dataDir, ClusterID: id.ClusterID, NodeID: f.nodeID, RaftID: id.RaftID(), RaftLog: string(f.engine),
		Index: f.view.Index, Term: f.term, Revision: t.Revision(), Digest: digest, Providers: t.NumProviders(), Consumers: t.NumConsumers(),
	}, nil
}

// writeLog makes a log without entries that begins after the snapshot, in its term.
func (f founding) writeLog(dir string) error {
	name := datadir.WALDir
	if f.engine == logstore.EngineBolt {
		name = datadir.BoltFile
	}
	log, err := logstore.Open(filepath.Join(dir, name), logstore.Options{Engine: f.engine, Keys: atrest.NewRing(f.keys)})
	if err != nil {
		return err
	}
	return errors.Join(log.SetUint64([]byte(raftfix.KeyTerm), f.term), log.Close())
}

// writeSnapshot writes the state as the snapshot of a configuration of one server.
func (f founding) writeSnapshot(dir, raftID string) (datadir.Digest, error) {
	var damage error
	snaps, err := snapstore.Open(dir, hclog.NewNullLogger(), atrest.NewRing(f.keys), func(err error) { damage = err })
	if err != nil {
		return datadir.Digest{}, err
	}
	// Raft wants a transport for a form of the members that nobody reads any more.
	_, nowhere := raft.NewInmemTransport(raft.ServerAddress(f.advertise))
	members := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(raftID), Address: raft.ServerAddress(f.advertise)}}}
	sink, err := snaps.Create(raft.SnapshotVersionMax, f.view.Index, f.term, members, f.view.Index, nowhere)
	if err != nil {
		return datadir.Digest{}, err
	}
	digest, err := f.view.WriteSnapshotDigest(counted{sink, f.progress})
	if err != nil {
		return datadir.Digest{}, errors.Join(err, sink.Cancel())
	}
	return digest, errors.Join(sink.Close(), damage)
}

// counted tells how much was written.
type counted struct {
	to   io.Writer
	tell func(bytes int64)
}

// Write implements io.Writer.
func (c counted) Write(b []byte) (int, error) {
	n, err := c.to.Write(b)
	if c.tell != nil {
		c.tell(int64(n))
	}
	return n, err
}
