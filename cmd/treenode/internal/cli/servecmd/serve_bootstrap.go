package servecmd

import (
	"errors"
	"io/fs"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
)

// checkBootstrap returns an error if the node would create a cluster of its own, although --bootstrap-expect
// was given as 0. The package's configuration does that, so that a node that has lost its data serves no empty cluster.
func checkBootstrap(f *pflag.FlagSet, c *server.Config) error {
	if !f.Changed("bootstrap-expect") || c.BootstrapExpect != 0 || len(c.Join) > 0 {
		return nil
	}
	if _, err := datadir.ReadAny(c.DataDir); !errors.Is(err, fs.ErrNotExist) {
		return nil // the start reports any other error
	}
	return cmdutil.SettingErrorf("bootstrap-expect", "0 creates no cluster, but %s has no data, and --join names no other node. "+
		"If the data is lost, mount its disk or restore a backup with \"treenode restore\". "+
		"For a new cluster, start its nodes once with their number in TREENODE_BOOTSTRAP_EXPECT (see docs/operating/install.md)", c.DataDir)
}
