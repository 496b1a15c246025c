package autobackup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/disk"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

const (
	interval = time.Hour
	// scanInterval is how soon deleted archives and a changed clock are noticed.
	scanInterval = time.Minute
	// retryInterval is the pause after a failure, and stateInterval while there is no state to archive.
	retryInterval = 5 * time.Minute
	stateInterval = time.Second
)

// Node is the part of cluster.Supervised that a Keeper uses.
type Node interface {
	Read(ctx context.Context, level cluster.Level, index uint64) (*cluster.View, error)
	ReadLocal(ctx context.Context) (*cluster.View, error)
	Status() cluster.Status
	ClusterID() string
}

// Config describes a node's automatic backups.
type Config struct {
	// Disk has the directory for the archives, and the node's reserve.
	Disk   disk.Disk
	NodeID string
	// Keys are the node's encryption keys, or nil.
	Keys *atrest.Ring
	// AwaitAdministrator means that the cluster is founded with stored users. A state without them is
	// not archived, because nobody could log in after its restore.
	AwaitAdministrator bool
	Version            string
	Logger             hclog.Logger
}

// Keeper writes and prunes the archives of one node. It is safe for concurrent use.
type Keeper struct {
	config    Config
	inventory atomic.Pointer[inventory]
	failure   atomic.Pointer[error] // of the last attempt; nil if it succeeded
}

// inventory summarizes the directory, so that reporting never waits for a disk.
type inventory struct {
	count  int
	newest time.Time
	keys   []atrest.Ref
}

// New returns a Keeper, and makes c.Keys retain the keys that its archives need. Call Run to start it.
func New(c Config) *Keeper {
	k := &Keeper{config: c}
	k.inventory.Store(&inventory{})
	c.Keys.Use("the archives in "+c.Disk.Dir, func() []atrest.Ref { return k.inventory.Load().keys })
	return k
}

// Run writes an archive whenever the newest one is an hour old, until ctx is done.
func (k *Keeper) Run(ctx context.Context, node Node) {
	for {
		pause, err := k.step(ctx, node)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			k.config.Logger.Error("the automatic backup failed; will retry", "error", err)
			k.failure.Store(&err)
			pause = retryInterval
		} else {
			k.failure.Store(nil)
		}
		if !sleep.For(ctx, pause) {
			return
		}
	}
}

// step writes an archive if one is due, and returns the time until the next step.
func (k *Keeper) step(ctx context.Context, node Node) (time.Duration, error) {
	own := series{dir: k.config.Disk.Dir, nodeID: k.config.NodeID, clusterID: node.ClusterID()}
	files, err := k.scan(own)
	if err != nil {
		return 0, err
	}
	if len(files) > 0 {
		if wait := time.Until(files[0].taken.Add(interval)); wait > 0 {
			return min(wait, scanInterval), nil
		}
	}
	view, consistency := k.state(ctx, node)
	if view == nil || own.clusterID == "" || own.clusterID != node.ClusterID() {
		return stateInterval, nil
	}
	h := archive.HeaderOf(view)
	h.ClusterID = own.clusterID
	h.NodeID = own.nodeID
	h.Term = node.Status().Term
	h.Time = time.Now().UTC()
	h.Consistency = string(consistency)
	h.Program = k.config.Version
	if err := os.MkdirAll(own.dir, 0o700); err != nil {
		return 0, err
	}
	if err := own.removeUnfinished(); err != nil {
		return 0, err
	}
	path := own.path(h.Time, consistency == wire.Stale)
	if err := k.write(ctx, path, h, view); err != nil {
		return 0, err
	}
	k.config.Logger.Info("wrote an archive", "file", path, "index", h.Index)
	return scanInterval, k.prune(own)
}

// state returns the state to archive, or nil if there is none yet. Without a leader it is what the node
// has, because that may be the last copy. With one, a node that is behind first catches up.
func (k *Keeper) state(ctx context.Context, node Node) (*cluster.View, wire.Consistency) {
	consistency := wire.Linearizable
	view, err := node.Read(ctx, cluster.Linearizable, 0)
	// A node that is down may have lost its data directory, which a backup must not create again.
	if status := node.Status(); err != nil && ctx.Err() == nil && status.LeaderID == "" && status.State != "down" {
		consistency = wire.Stale
		view, err = node.ReadLocal(ctx)
	}
	switch {
	case err != nil: // the node reports its own faults, and the newest archive gets older
		return nil, ""
	case consistency == wire.Stale && view.Tree.Revision() == 0:
		return nil, ""
	case k.config.AwaitAdministrator && !view.Tree.HasAdministrator():
		return nil, ""
	}
	return view, consistency
}

// prune deletes the archives that are no longer kept.
func (k *Keeper) prune(own series) error {
	files, err := own.list(time.Now())
	for _, f := range surplus(files) {
		if removeErr := os.Remove(f.path); removeErr != nil {
			err = errors.Join(err, fmt.Errorf("deleting an old archive: %w", removeErr))
		}
	}
	_, scanErr := k.scan(own)
	return errors.Join(err, scanErr)
}

// scan lists the archives, newest first, and updates the inventory.
func (k *Keeper) scan(own series) ([]file, error) {
	files, err := own.list(time.Now())
	if err != nil {
		return nil, err
	}
	found := &inventory{count: len(files)}
	if len(files) > 0 {
		found.newest = files[0].taken
	}
	if keys := k.config.Keys.Keys(); keys != nil {
		for _, f := range files {
			// No key helps with an unreadable file, and a key that is already gone cannot be retained.
			if ref, err := f.key(); err == nil && keys.Require(f.path, ref) == nil {
				found.keys = append(found.keys, ref)
			}
		}
	}
	k.inventory.Store(found)
	return files, nil
}
