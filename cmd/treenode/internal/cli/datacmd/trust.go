package datacmd

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

// NewTrust returns the "trust" command.
func NewTrust() *cobra.Command {
	var dir string
	var accept bool
	cmd := &cobra.Command{
		Use:   "trust",
		Short: "Let a node vote again after its directory was copied or restored",
		Long: "Let a node vote with its current data after its directory was copied or\n" +
			"restored. Use this only if the node asks for it in \"treenode cluster status\",\n" +
			"and stop it first.\n\n" +
			"Such a node may have an old copy, so it waits until the others have\n" +
			"resynchronized it. They can't if a majority was copied or is gone. In that\n" +
			"case, run this on every waiting node: a majority is needed, and the one with\n" +
			"the newest data becomes leader. Changes that no remaining directory has are\n" +
			"lost. Never use a directory from a backup while a newer one exists (see\n" +
			"\"treenode inspect\").",
		Example: "  treenode trust --data-dir /var/lib/treenode --accept-data-loss",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := offlineSession(cmd)
			if err != nil {
				return err
			}
			switch {
			case dir == "":
				return cmdutil.Usagef("--data-dir: a data directory is required")
			case !accept:
				return cmdutil.Usagef("nothing was changed: pass --accept-data-loss if no newer copy of this directory exists")
			}
			result, err := offline.TrustDirectory(dir)
			if err != nil {
				return err
			}
			// A node that cannot read the note would not know that it is trusted.
			if _, err := cmdutil.OwnerOf(dir).Restore(dir); err != nil {
				return err
			}
			return s.Show(result, func(out io.Writer) error {
				pairs := [][]string{{"directory", result.DataDir}, {"node", result.RaftID}, {"it did not vote because", result.Reason}, {"now", "it votes after its next start"}}
				if result.Reason == "" {
					pairs[2][1] = "no reason was recorded; see the node's log"
				}
				return render.Pairs(out, pairs)
			})
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of the stopped node")
	cmd.Flags().BoolVar(&accept, "accept-data-loss", false, "accept losing the writes that no remaining directory has")
	cmd.Flags().StringP("output", "o", session.Formats[0], strings.Join(session.Formats, ", "))
	cmdutil.CompleteFlag(cmd, "output", session.Formats...)
	return cmd
}
