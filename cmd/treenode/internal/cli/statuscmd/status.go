package statuscmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

const minInterval = 200 * time.Millisecond

type options struct {
	filter   client.StatusFilter
	watch    bool
	interval time.Duration
}

// NewStatus returns the "status" command.
func NewStatus() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "status [HOST...]",
		Short: "Show who has which GPU and licence, and who waits",
		Long: "Show each GPU with its user, command, end and load, then how many boards and other things are free, dirty\n" +
			"or resting, then licences, addresses and other pools, then the claims that wait.\n" +
			"HOST is a host, a rack or a pattern. A large farm gets a summary.\n\n" +
			"IN USE is what the host's agent last measured; an old measurement shows its age. \"treenode cancel\"\n" +
			"and \"treenode claim extend\" take an ID. For the cluster's nodes, see \"treenode cluster status\".",
		Example: "  treenode status\n  treenode status gpu-1 'a100-*'\n  treenode status --mine -o wide    # with the claims' UUIDs\n" +
			"  treenode status --free --watch\n  treenode status --idle            # forgotten claims",
		RunE: session.Run(func(ctx context.Context, s *session.Session, hosts []string) error {
			o.filter.Hosts = hosts
			return o.run(ctx, s)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.filter.User, "user", "", "only what this user has or waits for")
	f.BoolVar(&o.filter.Mine, "mine", false, "only what you have or wait for")
	f.BoolVar(&o.filter.Free, "free", false, "only what is free")
	f.BoolVar(&o.filter.Idle, "idle", false, "only claimed GPUs that have done no work for at least 15 minutes")
	f.IntVar(&o.filter.Limit, "limit", 0, fmt.Sprintf("list this many hosts, up to %d (default: %d, or a summary)", wire.MaxStatusHosts, wire.DefaultStatusHosts))
	f.BoolVarP(&o.watch, "watch", "w", false, "refresh until you type q or Ctrl-C")
	f.DurationVar(&o.interval, "every", 2*time.Second, "time between two refreshes")
	return session.AddFlags(cmd)
}

func (o *options) check() error {
	switch f := o.filter; {
	case f.Mine && f.User != "", f.Free && (f.Mine || f.User != ""):
		return cmdutil.Usagef("use only one of --user, --mine and --free")
	case f.Free && f.Idle:
		return cmdutil.Usagef("use only one of --free and --idle")
	case f.Limit < 0 || f.Limit > wire.MaxStatusHosts:
		return cmdutil.Usagef("--limit: %d must be from 1 to %d", f.Limit, wire.MaxStatusHosts)
	case o.interval < minInterval:
		return cmdutil.Usagef("--every: %v must be at least %v", o.interval, minInterval)
	}
	return nil
}

func (o *options) run(ctx context.Context, s *session.Session) error {
	if err := o.check(); err != nil {
		return err
	}
	if o.filter.Mine {
		if details := cmdutil.LoginDetails(); details != nil { // otherwise --mine matches only the token's user
			o.filter.Login = details.Login
		}
	}
	var status wire.Status
	refresh := func(ctx context.Context) error {
		next, err := withOwnWaiting(ctx, s, o.filter)
		if err == nil {
			status = next
		}
		return err
	}
	draw := func(out io.Writer) error {
		l := layout{wide: s.Wide || s.Format == "wide"}
		warnings := formatWarnings(status.Warnings)
		l.width, l.height = render.Dimensions(out)
		if l.height > 0 {
			l.height = max(1, l.height-strings.Count(warnings, "\n"))
		}
		_, err := io.WriteString(out, render.Hint(out, format(&status, o.filter, l)+warnings))
		return err
	}
	if err := refresh(ctx); err != nil {
		return err
	}
	if !o.watch {
		return s.Show(&status, draw)
	}
	s.StopProgress()
	out := s.Cmd.OutOrStdout()
	if render.IsTerminal(out) && s.Format != "json" && s.Format != "yaml" {
		return render.Watch(ctx, s.Cmd.InOrStdin(), out, o.interval, refresh, draw)
	}
	// Without a screen to redraw, print one status after the other.
	separator := map[string]string{"json": "", "yaml": "---\n", "table": "\n", "wide": "\n"}[s.Format]
	for {
		if err := s.Show(&status, draw); err != nil {
			return err
		}
		fmt.Fprint(out, separator)
		for {
			if !sleep.For(ctx, o.interval) {
				return nil
			}
			err := refresh(ctx)
			if err == nil {
				break
			}
			if ctx.Err() == nil {
				fmt.Fprintln(s.Cmd.ErrOrStderr(), "treenode:", treeview.Printable(err.Error()))
			}
		}
	}
}
