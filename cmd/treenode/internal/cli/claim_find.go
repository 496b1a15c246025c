package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// findClaimFlags are those of a claim whose places are chosen.
type findClaimFlags struct {
	questionFlags
	find, prefer, spread, together string
	count                          int
}

func (q *findClaimFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&q.find, "find", "", "claim CLASS=AMOUNT[,CLASS=AMOUNT]... wherever there is room, in place of PROVIDER:…")
	f.IntVar(&q.count, "count", 1, "with --find: for so many new consumers, each for itself; for all or for none")
	f.StringVar(&q.spread, "spread", "", "with --find: evenly among the providers with this trait, such as rack for CUSTOM_RACK")
	f.StringVar(&q.together, "together", "", "with --find: all below one provider with this trait")
	f.StringVar(&q.prefer, "prefer", "", "with --find: pack for the fullest first that still fits, spread for the emptiest")
	completeFlag(cmd, "prefer", "pack", "spread")
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	q.questionFlags.add(own)
	own.VisitAll(func(flag *pflag.Flag) { flag.Usage = "with --find: " + flag.Usage })
	f.AddFlagSet(own)
}

// given reports whether places are to be chosen, and refuses what does not go together.
func (q *findClaimFlags) given(cmd *cobra.Command, args []string) (bool, error) {
	f := cmd.Flags()
	if f.Changed("find") || f.Changed("group") {
		if len(args) > 0 {
			return true, usage("%q and --find: either says where, or has the place chosen", args[0])
		}
		return true, nil
	}
	all := new(cobra.Command)
	new(findClaimFlags).add(all)
	var alone error
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if alone == nil && f.Changed(flag.Name) {
			alone = usage("%s: it goes with --find only", flag.Name)
		}
	})
	if alone == nil && len(args) == 0 {
		alone = usage("what to claim is missing: PROVIDER:CLASS=AMOUNT, or --find CLASS=AMOUNT for wherever there is room")
	}
	return false, alone
}

// claimFound claims wherever there is room.
func (s *session) claimFound(ctx context.Context, q *findClaimFlags, of wire.ConsumerClaim, name string, lasts int64, wait time.Duration) error {
	var args []string
	if q.find != "" {
		args = []string{q.find}
	}
	asked, err := q.question(args)
	if err != nil {
		return err
	}
	if q.count < 1 || q.count > wire.FindClaimMax {
		return usage("count: %d is not from 1 to %d", q.count, wire.FindClaimMax)
	}
	asked.Prefer = q.prefer
	if wait < 0 {
		return usage("wait: %v is below 0", wait)
	}
	told := ""
	claim := wire.FindClaim{
		Question: asked, Count: int64(q.count), Name: name, Project: of.Project, User: of.User, Type: of.Type, Spread: q.spread, Together: q.together,
		ForSeconds: lasts,
	}
	if err := s.spell(ctx, &claim); err != nil {
		return err
	}
	result, err := s.ClaimInTurn(ctx, claim, wait, func(w wire.Waiting) {
		if text := waitingText(w); text != told {
			s.quiet()
			told = text
			fmt.Fprintln(s.cmd.ErrOrStderr(), treeview.Printable(text))
		}
	})
	var refused *client.Error
	if errors.As(err, &refused) && refused.Explanation != nil && s.format == "table" {
		s.quiet()
		if err := printExplanation(s.cmd.OutOrStdout(), *refused.Explanation, placeOf(asked)); err != nil {
			return err
		}
		fmt.Fprintln(s.cmd.OutOrStdout())
	}
	if err != nil || s.format != "table" || result.DryRun {
		return s.done(result, err)
	}
	s.quiet()
	if err := printChosen(s.cmd.OutOrStdout(), result.Chosen); err != nil {
		return err
	}
	var withGPUs []string
	for _, c := range result.Chosen {
		if len(gpusOf(c.Allocations)) > 0 {
			withGPUs = append(withGPUs, c.Consumer)
		}
	}
	if err := s.printRunHints(ctx, s.cmd.OutOrStdout(), withGPUs); err != nil {
		return err
	}
	result.Changes, result.MoreChanges = nil, 0 // the table says the same
	return s.done(result, nil)
}

func printChosen(out io.Writer, all []wire.Chosen) error {
	var rows [][]string
	head := []string{"consumer", "name", "claims"}
	named := slices.ContainsFunc(all, func(c wire.Chosen) bool { return c.Name != "" })
	if !named {
		head = slices.Delete(head, 1, 2)
	}
	for _, c := range all {
		var claims []string
		for _, a := range c.Allocations {
			claims = append(claims, a.Name+":"+amountsText(a.Resources))
		}
		cells := []string{c.Consumer, dash(c.Name), dash(strings.Join(claims, " "))}
		if !named {
			cells = slices.Delete(cells, 1, 2)
		}
		rows = append(rows, cells)
	}
	if err := printTable(out, head, rows); err != nil {
		return err
	}
	var lines []string
	for _, c := range all {
		lines = appendApart(lines, c.Apart)
	}
	return printNotes(out, lines)
}
