package datacmd

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

// NewTrust returns the "trust" command.
func NewTrust() *cobra.Command {
	var dir string
	var accept bool
	cmd := &cobra.Command{
		Use:   "trust",
		Short: "Let a node vote again after its directory was copied or restored",
		Long: "Let a node vote with the data that it has, after its directory was copied or restored. Use this only\n" +
			"if the node asks for it in \"treenode cluster status\", and stop it first.\n\n" +
			"Such a node may have an old copy, so it waits until the others fill it again. They can't if a\n" +
			"majority was copied or is gone. Then do this on every node that waits: one alone is no majority, and\n" +
			"the one with the newest data leads. Changes that no remaining directory has are lost. Never use a\n" +
			"directory from a backup while a newer one is there (see \"treenode inspect\").",
		Example: "  treenode trust --data-dir /var/lib/treenode --accept-data-loss",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := offlineSession(cmd)
			if err != nil {
				return err
			}
			switch {
			case dir == "":
				return cmdutil.Usagef("data-dir: a data directory is needed")
			case !accept:
				return cmdutil.Usagef("nothing was changed: say --accept-data-loss if no newer copy of this directory is left")
			}
			result, err := offline.TrustDirectory(dir)
			if err != nil {
				return err
			}
			return s.Show(result, func(out io.Writer) error {
				pairs := [][]string{{"directory", result.DataDir}, {"node", result.RaftID}, {"it did not vote because", result.Reason}, {"now", "it votes after its next start"}}
				if result.Reason == "" {
					pairs[2][1] = "nothing is written down; see the node's log"
				}
				return render.Pairs(out, pairs)
			})
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of the stopped node")
	cmd.Flags().BoolVar(&accept, "accept-data-loss", false, "accept that writes are lost which no remaining directory has")
	cmd.Flags().StringP("output", "o", remote.Formats[0], strings.Join(remote.Formats, ", "))
	cmdutil.CompleteFlag(cmd, "output", remote.Formats...)
	return cmd
}
