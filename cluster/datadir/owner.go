package datadir

import (
	"errors"
	"sync"
	"sync/atomic"
)

// errOwnerClosed is returned for a change of the identity after [Owner.Close].
var errOwnerClosed = errors.New("the node has stopped")

// Owner holds the identity of a running server, and is the only writer of its
// node.json. It is safe for concurrent use.
type Owner struct {
	dir    string
	mu     sync.Mutex
	id     Identity
	closed bool
	// clusterID is a copy of id.ClusterID. Every request reads it, and mu is held during disk calls.
	clusterID atomic.Pointer[string]
}

// NewOwner returns the Owner of dir, given the identity that Open returned.
func NewOwner(dir string, id Identity) *Owner {
	o := &Owner{dir: dir, id: id}
	o.clusterID.Store(&id.ClusterID)
	return o
}

// Identity returns the current content of node.json.
func (o *Owner) Identity() Identity {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.id
}

// RaftID returns the server's Raft ID, which never changes while it runs.
func (o *Owner) RaftID() string { return o.Identity().RaftID() }

// ClusterID returns the server's cluster ID, or "" if it has no cluster yet. It never waits for the disk.
func (o *Owner) ClusterID() string { return *o.clusterID.Load() }

// Change applies change to the identity and saves the result durably. It saves
// nothing if change fails or modifies nothing.
func (o *Owner) Change(change func(*Identity) error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	next := o.id
	if err := change(&next); err != nil || next == o.id {
		return err
	}
	if err := o.save(next); err != nil {
		return err
	}
	o.id = next
	o.clusterID.Store(&next.ClusterID)
	return nil
}

// Settle records that the server has joined its cluster. If the write fails, the
// change still takes effect in memory, and the next start writes it.
func (o *Owner) Settle() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.id.Joining {
		return nil
	}
	o.id.Joining = false
	return o.save(o.id)
}

// save writes id to node.json. o.mu must be held.
func (o *Owner) save(id Identity) error {
	if o.closed {
		return errOwnerClosed
	}
	return id.Save(o.dir)
}

// Close waits for a write in progress, and makes all later writes fail. The directory
// may then get another identity, which a goroutine of the stopped node must not replace.
func (o *Owner) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}

// Check verifies that node.json still matches this server.
func (o *Owner) Check() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Check(o.dir, o.id.NodeID, o.id.RaftID())
}
