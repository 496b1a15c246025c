package server

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
)

// "treenode upgrade" restarts a running node only if the check passes.
func TestCheckKeepsARunningMemberOfAnOldCluster(t *testing.T) {
	running, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	for name, test := range map[string]struct {
		level, members int
		peerListen     string
		rejected       bool
	}{
		"old cluster":      {fsm.LevelOldest - 1, 3, running.Addr().String(), true},
		"no level yet":     {0, 2, running.Addr().String(), true},
		"stopped":          {fsm.LevelOldest - 1, 3, "127.0.0.1:0", false},
		"alone":            {fsm.LevelOldest - 1, 1, running.Addr().String(), false},
		"previous release": {fsm.LevelOldest, 3, running.Addr().String(), false},
	} {
		dir := t.TempDir()
		err := errors.Join(
			datadir.Identity{Format: datadir.FormatPlain, NodeID: "n1", Instance: "12345678", ClusterID: "c"}.Save(dir),
			datadir.Peers{ClusterID: "c", Members: make([]datadir.Peer, test.members)}.Save(dir),
		)
		if test.level > 0 {
			err = errors.Join(err, datadir.Level{ClusterID: "c", Level: test.level}.Save(dir))
		}
		if err != nil {
			t.Fatal(err)
		}
		err = Check(Config{NodeID: "n1", DataDir: dir, Listen: "127.0.0.1:0", PeerListen: test.peerListen})
		if (err != nil) != test.rejected || err != nil && !strings.Contains(err.Error(), errs.UpgradeAdvice) {
			t.Errorf("%s: Check() = %v, want the advice to upgrade all nodes: %t", name, err, test.rejected)
		}
	}
}
