package clustercmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/node/loglevel"
	"github.com/treenode/treenode/transport/wire"
)

// nodeLevels are the log levels of one node.
type nodeLevels struct {
	Endpoint string `json:"endpoint"`
	wire.LogLevels
}

// subsystems are the parts of a node that have their own log level.
var subsystems = []string{"raft", "transport", "snapshot", "api", "placement", "http", "policy", "tracing"}

func clusterLogLevel() *cobra.Command {
	var subsystem string
	cmd := &cobra.Command{
		Use:   "log-level [LEVEL]",
		Short: "Show or change the log level of running nodes",
		Long: "Show or change the log level of each node in --endpoint, without a restart. Levels are trace, debug, info, warn " +
			"and error. A change lasts until the node restarts.",
		Example: "  treenode cluster log-level\n  treenode cluster log-level debug --subsystem raft --endpoint 10.0.0.2:8778\n" +
			"  treenode cluster log-level info",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.FixedCompletions(loglevel.Names, cobra.ShellCompDirectiveNoFileComp),
	}
	cmd.Flags().StringVar(&subsystem, "subsystem", "", "only this subsystem: "+strings.Join(subsystems, ", ")+" (default: everything)")
	cmdutil.CompleteFlag(cmd, "subsystem", subsystems...)
	cmd.RunE = session.Run(func(ctx context.Context, s *session.Session, args []string) error {
		if len(args) == 1 {
			if _, err := loglevel.Parse(args[0]); err != nil {
				return cmdutil.Usagef("%w", err)
			}
		}
		var all []nodeLevels
		for _, e := range s.Nodes() {
			of, err := logLevels(client.WithEndpoint(ctx, e), s, subsystem, args)
			if err != nil {
				return fmt.Errorf("%s: %w", e, err)
			}
			if all = append(all, nodeLevels{e, of}); len(args) == 1 {
				s.PartialResult = "The level was changed only on the endpoints up to " + e + "."
			}
		}
		return s.Show(all, func(out io.Writer) error {
			var rows [][]string
			for _, n := range all {
				rows = append(rows, []string{n.Endpoint, "", n.Level})
				for _, name := range slices.Sorted(maps.Keys(n.Subsystems)) {
					rows = append(rows, []string{n.Endpoint, name, n.Subsystems[name]})
				}
			}
			return render.Table(out, []string{"node", "subsystem", "level"}, rows)
		})
	})
	return cmd
}

// logLevels reads or sets the levels of one node.
func logLevels(ctx context.Context, s *session.Session, subsystem string, args []string) (wire.LogLevels, error) {
	if len(args) == 0 {
		return s.LogLevels(ctx)
	}
	return s.SetLogLevel(ctx, wire.SetLogLevel{Subsystem: subsystem, Level: args[0]})
}
