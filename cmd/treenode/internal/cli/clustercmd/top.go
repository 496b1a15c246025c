package clustercmd

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/sleep"
)

const minTopInterval = 200 * time.Millisecond

// NewTop returns the "top" command.
func NewTop() *cobra.Command {
	var every time.Duration
	var once bool
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch the cluster live: leader, lag, latency, fullest providers",
		Long: "Show the leader, each node's lag, requests and latency, and the fullest\n" +
			"providers, until you press q or Ctrl-C.\n\n" +
			"Rates are measured since the last refresh, and include this command's own\n" +
			"requests. Without a terminal, or with --once, the command prints once and\n" +
			"exits. It reads the first 5,000 providers every ten seconds.",
		Example: "  treenode top\n  treenode top --every 5s\n  treenode top --once -o json",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			if every < minTopInterval {
				return cmdutil.Usagef("--every: %v must be at least %v", every, minTopInterval)
			}
			w := &topSampler{s: s}
			if err := w.sample(ctx); err != nil {
				return err
			}
			if !render.IsTerminal(s.Cmd.OutOrStdout()) || once || s.Format != session.Formats[0] {
				if !sleep.For(ctx, every) {
					return ctx.Err()
				}
				if err := w.sample(ctx); err != nil {
					return err
				}
				return s.Show(w.latest, func(out io.Writer) error { return w.latest.print(out) })
			}
			s.StopProgress()
			return render.Watch(ctx, s.Cmd.InOrStdin(), s.Cmd.OutOrStdout(), every, w.sample, func(out io.Writer) error { return w.latest.print(out) })
		}),
	}
	cmd.Flags().DurationVar(&every, "every", 2*time.Second, "refresh interval")
	cmd.Flags().BoolVar(&once, "once", false, "print once and exit")
	return session.AddFlags(cmd)
}
