package claimcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// claimFound claims wherever there is room.
func claimFound(ctx context.Context, s *remote.Session, q *search.ClaimFlags, of wire.ConsumerClaim, name string, lasts int64, wait time.Duration) error {
	var args []string
	if q.Find != "" {
		args = []string{q.Find}
	}
	asked, err := q.Question(args)
	if err != nil {
		return err
	}
	if q.Count < 1 || q.Count > wire.FindClaimMax {
		return cmdutil.Usagef("count: %d is not from 1 to %d", q.Count, wire.FindClaimMax)
	}
	asked.Prefer = q.Prefer
	if wait < 0 {
		return cmdutil.Usagef("wait: %v is below 0", wait)
	}
	told := ""
	claim := wire.FindClaim{
		Question: asked, Count: int64(q.Count), Name: name, Project: of.Project, User: of.User, Type: of.Type, Spread: q.Spread, Together: q.Together,
		ForSeconds: lasts,
	}
	if err := s.ResolveTermsIn(ctx, &claim); err != nil {
		return err
	}
	result, err := s.ClaimInTurn(ctx, claim, wait, func(w wire.Waiting) {
		if text := search.WaitingText(w); text != told {
			s.StopProgress()
			told = text
			fmt.Fprintln(s.Cmd.ErrOrStderr(), treeview.Printable(text))
		}
	})
	var refused *client.Error
	if errors.As(err, &refused) && refused.Explanation != nil && s.Format == "table" {
		s.StopProgress()
		if err := search.PrintExplanation(s.Cmd.OutOrStdout(), *refused.Explanation, search.PlaceNoun(asked)); err != nil {
			return err
		}
		fmt.Fprintln(s.Cmd.OutOrStdout())
	}
	if err != nil || s.Format != "table" || result.DryRun {
		return s.ShowResult(result, err)
	}
	s.StopProgress()
	if err := printChosen(s.Cmd.OutOrStdout(), result.Chosen); err != nil {
		return err
	}
	var withGPUs []string
	for _, c := range result.Chosen {
		if len(search.GPUs(c.Allocations)) > 0 {
			withGPUs = append(withGPUs, c.Consumer)
		}
	}
	if err := printRunHints(ctx, s, s.Cmd.OutOrStdout(), withGPUs); err != nil {
		return err
	}
	result.Changes, result.MoreChanges = nil, 0 // the table says the same
	return s.ShowResult(result, nil)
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
			claims = append(claims, a.Name+":"+render.Amounts(a.Resources))
		}
		cells := []string{c.Consumer, render.OrDash(c.Name), render.OrDash(strings.Join(claims, " "))}
		if !named {
			cells = slices.Delete(cells, 1, 2)
		}
		rows = append(rows, cells)
	}
	if err := render.Table(out, head, rows); err != nil {
		return err
	}
	var lines []string
	for _, c := range all {
		lines = search.AppendApart(lines, c.Apart)
	}
	return render.Notes(out, lines)
}
