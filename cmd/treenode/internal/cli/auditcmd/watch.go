package auditcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// NewWatch returns the "watch" command.
func NewWatch() *cobra.Command {
	var o client.WatchOptions
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Show changes as they happen",
		Long: "Show changes as they happen, each once and in order, until Ctrl-C. If no node\n" +
			"responds, the command reports it and keeps trying. With -o json there is one\n" +
			"event per line; to resume after an event, pass its cursor to --after.\n\n" +
			"Kinds of values: provider (names and parents), inventory, trait, aggregate,\n" +
			"device, device_metadata, consumer, allocation, id, conditions, cordon, pools,\n" +
			"class_name, trait_name, aggregate_name.",
		Example: "  treenode watch\n  treenode watch --below rack-3 --kinds inventory,trait\n  treenode watch --project web -o json",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			s.StopProgress()
			stalls := newStallReporter(ctx, s)
			defer stalls.stop()
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			go func() {
				if render.WaitBrokenPipe(s.Cmd.OutOrStdout()) {
					cancel()
				}
			}()
			for e, err := range s.Watch(ctx, o) {
				if errors.Is(err, context.Canceled) {
					return nil
				}
				if err == nil {
					stalls.gotEvent()
					err = printEvent(s, &e)
				}
				if err != nil {
					return err
				}
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.After, "after", "", "start after this event cursor or response index (default: now)")
	f.StringVar(&o.Below, "below", "", "only this provider's subtree")
	f.StringVar(&o.Project, "project", "", "only consumers of this project")
	f.StringVar(&o.Consumer, "consumer", "", "only this consumer, by UUID or name")
	f.StringSliceVar(&o.Kinds, "kinds", nil, "only values of these kinds, such as inventory,allocation")
	f.BoolVar(&o.Objects, "objects", false, "with -o json: include whole providers and consumers")
	return session.AddFlags(cmd)
}

func printEvent(s *session.Session, e *wire.Event) error {
	out := s.Cmd.OutOrStdout()
	switch s.Format {
	case "yaml":
		if _, err := io.WriteString(out, "---\n"); err != nil {
			return err
		}
		return render.YAML(out, e)
	case "json":
		text, err := json.Marshal(e)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "%s\n", text)
		return err
	}
	if e.Change == nil {
		return nil
	}
	var b strings.Builder
	wide := s.Wide || s.Format == "wide"
	fmt.Fprintf(&b, "%s  index %d", render.Timestamp(e.Change.Time), e.Change.Index)
	if e.Change.User != "" {
		b.WriteString("  by " + treeview.Printable(e.Change.User))
	}
	if wide && e.Change.Client != "" {
		b.WriteString("  from " + e.Change.Client + "  request " + treeview.Printable(requestOf(e.Change)))
	}
	b.WriteString("\n")
	shown := maxChangesShown
	if wide {
		shown = len(e.Change.Changes)
	}
	names := s.ChangeNames(e.Change.Changes)
	for i := range e.Change.Changes { // cache unnamed aggregates too, to avoid repeated lookups
		switch c := &e.Change.Changes[i]; c.Kind {
		case "aggregate":
			id := cmp.Or(c.After, c.Before)
			s.Names[id] = cmp.Or(names[id], id)
		case "aggregate_name":
			s.Names[c.Field] = cmp.Or(c.After, c.Field)
		}
	}
	for i := range e.Change.Changes[:min(len(e.Change.Changes), shown)] {
		b.WriteString("  " + render.ChangeLine(&e.Change.Changes[i], names) + "\n")
	}
	if more := len(e.Change.Changes) - shown; more > 0 {
		fmt.Fprintf(&b, "  … %d more (-o wide)\n", more)
	}
	if e.Change.MoreChanges > 0 {
		fmt.Fprintf(&b, "  … %d more that the server omitted\n", e.Change.MoreChanges)
	}
	_, err := io.WriteString(out, b.String())
	return err
}
