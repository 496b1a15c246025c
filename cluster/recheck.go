package cluster

import (
	"context"
	"errors"
	"math"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/snapstore"
)

// recheckOnlyCopy removes the damage marker if all files are intact after all, as they are after a
// read that failed only once. It is for a node that no other member can rebuild.
func (c *Config) recheckOnlyCopy() error {
	if err := c.verifyFiles(); err != nil {
		c.Logger.Error("the data directory has failed a second check; the next start checks it again", "error", err)
		return errOnlyCopy
	}
	c.Logger.Warn("the data directory was marked as damaged, but all its files are intact; check the disk with dmesg and smartctl")
	return datadir.RemoveMark(c.DataDir)
}

// verifyFiles reads and verifies node.json, the log and the snapshots of a node that is down.
func (c *Config) verifyFiles() (err error) {
	id, err := datadir.Read(c.DataDir, c.NodeID)
	if err != nil {
		return err
	}
	path, engine, err := datadir.LogAt(c.DataDir, c.RaftLog)
	if err != nil {
		return err
	}
	if err := datadir.CheckLogExists(path, engine, id); err != nil {
		return err
	}
	keys := atrest.NewRing(c.Keys.Keys())
	log, err := logstore.Open(path, logstore.Options{Engine: engine, Keys: keys, ScrubPerSecond: math.MaxInt32})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	snapshots, err := snapstore.Open(c.DataDir, c.Logger, keys, func(error) {}) // Scrub returns the error too
	if err != nil {
		return err
	}
	ctx := context.Background()
	return errors.Join(log.Scrub(ctx, nil), snapshots.Scrub(ctx), snapshots.CheckNoGap(log))
}
