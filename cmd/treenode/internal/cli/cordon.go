package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

func newCordon() *cobra.Command {
	var reason string
	cmd := clientFlags(&cobra.Command{
		Use:   "cordon PROVIDER...",
		Short: "Take hosts, racks or single devices out of service",
		Long: "Take providers out of service, each with everything below it. Nobody gets anything new there, and existing\n" +
			"claims stay; \"treenode drain\" waits until there are none. To test a repaired machine before \"treenode\n" +
			"uncordon\", claim it by name: that still succeeds.\n\n" +
			"You can't cordon hosts that Nova manages: disable their service in Nova.",
		Example: "  treenode cordon gpu-0 --reason \"fan broken\"\n  treenode cordon host-1 host-2 --reason \"new kernel\"\n" +
			"  treenode cordon rack-1 --dry-run",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeProviders(0, 0, ""),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			return s.done(s.cordon(ctx, args, reason))
		}),
	})
	cmd.Flags().StringVar(&reason, "reason", "", "why, for others to read; without it, a cordon that is there stays as it is")
	return mutation(cmd)
}

func newUncordon() *cobra.Command {
	return mutation(clientFlags(&cobra.Command{
		Use:               "uncordon PROVIDER...",
		Short:             "Put hosts, racks or single devices back into service",
		Long:              "Put providers back into service. Those below another cordon stay out of service, and the command says so.",
		Example:           "  treenode uncordon gpu-0\n  treenode uncordon host-1 host-2",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeProviders(0, 0, ""),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			if len(args) == 1 {
				return s.done(s.Uncordon(ctx, args[0]))
			}
			s.ownOps = true
			txn := wire.Txn{}
			for _, name := range args {
				txn.Ops = append(txn.Ops, wire.Op{Uncordon: &wire.UncordonProvider{Provider: name}})
			}
			return s.done(s.Txn(ctx, txn))
		}),
	}))
}

// cordon takes all of the providers out of service, or none.
func (s *session) cordon(ctx context.Context, names []string, reason string) (wire.Result, error) {
	if len(names) == 1 { // which takes no right to make transactions
		return s.Cordon(ctx, names[0], reason)
	}
	s.ownOps = true
	txn := wire.Txn{}
	for _, name := range names {
		txn.Ops = append(txn.Ops, wire.Op{Cordon: &wire.CordonProvider{Provider: name, Reason: reason}})
	}
	return s.Txn(ctx, txn)
}

// causeText says why something is out of service: "cordoned by ann since 13:02: fan broken".
func causeText(o *wire.Outage) string {
	if o.Cause == wire.OutageDisabled {
		return "disabled by Nova"
	}
	text := "cordoned"
	if o.Cause != wire.OutageCordon {
		text = o.Cause
	}
	if o.By != "" {
		text += " by " + o.By
	}
	if o.Since != nil {
		text += " since " + clockText(*o.Since, time.Now())
	}
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return text
}

// outOfService warns of what a change is about that is out of service.
func outOfService(result *wire.Result) string {
	var b strings.Builder
	for i := range result.OutOfService {
		o := &result.OutOfService[i]
		fmt.Fprintf(&b, "Note: %s is out of service with all below it: %s.\n", treeview.Printable(o.Name), treeview.Printable(causeText(o)))
	}
	return b.String()
}
