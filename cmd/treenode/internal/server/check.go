package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
)

// Check returns an error if Start would reject the configuration or a file that it names. It writes
// nothing and contacts no other node, so it may run beside the node that it is about.
func Check(c Config) error {
	if err := errors.Join(c.checkListeners(), checkPprof(c.Pprof)); err != nil {
		return err
	}
	if err := errors.Join(checkBindable("listen", c.Listen), checkBindable("peer-listen", c.PeerListen)); err != nil {
		return err
	}
	node := cluster.Config{
		NodeID: c.NodeID, DataDir: c.DataDir, BootstrapExpect: c.BootstrapExpect, Join: c.Join,
		RaftLog: logstore.Engine(c.RaftLog), Level: c.EntryLevel, SnapshotThreshold: c.SnapshotThreshold,
	}
	if err := node.Check(); err != nil {
		return err
	}
	// A new directory has no identity, and a corrupt one does not keep the process from starting.
	if _, err := datadir.Read(c.DataDir, c.NodeID); err != nil && !errors.Is(err, fs.ErrNotExist) && datadir.DamageIn(err) == nil {
		return err
	}
	if _, err := openKeys(c); err != nil {
		return fmt.Errorf("encryption-key-file: %w", err)
	}
	if _, err := c.StoredUsers.foundingUsers(); err != nil && !mayIgnoreFoundingError(&c, err) {
		return fmt.Errorf("auth-founding-file: %w", err)
	}
	if _, _, err := loadCerts(c); err != nil {
		return err
	}
	_, err := readJoinToken(c.JoinTokenFile)
	return err
}

// checkBindable returns an error if addr is malformed or not an address of this machine. The running
// node may be using the port, and may have privileges that this process lacks.
func checkBindable(flag, addr string) error {
	l, err := net.Listen("tcp", addr)
	switch {
	case err == nil:
		return l.Close()
	case errors.Is(err, syscall.EADDRINUSE), errors.Is(err, syscall.EACCES):
		return nil
	}
	return fmt.Errorf("%s: %w", flag, err)
}
