package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxJobsToConfirm is how many jobs the confirmation lists.
const maxJobsToConfirm = 20

// bulkCancel is "cancel" with --user or --below, which ends other people's jobs after a confirmation.
type bulkCancel struct {
	user, below string
	yes         bool
}

// isCaller reports whether --user names the caller, as in Slurm's "scancel -u $USER".
func (b *bulkCancel) isCaller(ctx context.Context, s *session.Session) (bool, error) {
	caller, err := s.WhoAmI(ctx)
	if anonymous := caller.User == "" || (caller.Method == "noauth2" && caller.User == "admin"); anonymous {
		return b.user == lookup.OwnJobs().Login, err
	}
	return b.user == caller.User, err
}

// run cancels the jobs. selection selects the caller's own jobs. Unless mine is set, run replaces its owner with the value
// of --user.
func (b *bulkCancel) run(ctx context.Context, s *session.Session, selection wire.JobSelection, mine bool) error {
	if !mine {
		selection = wire.JobSelection{Jobs: selection.Jobs, States: selection.States, User: b.user}
	}
	jobs, err := b.find(ctx, s, selection)
	if err != nil {
		return err
	}
	if len(jobs) == 0 { // the message repeats the flags, so that the user can spot a mistyped name
		return s.Show(wire.CanceledJobs{Waiting: []string{}, Running: []string{}}, func(out io.Writer) error {
			_, err := fmt.Fprintf(out, "no job%s to cancel\n", treeview.Printable(b.scope()))
			return err
		})
	}
	if err := b.confirm(s, jobs); err != nil {
		return err
	}
	request := wire.CancelRequest{JobSelection: selection}
	if !mine {
		request.Reason = "all jobs" + b.scope()
		if len(selection.Jobs) > 0 || len(selection.States) > 0 {
			request.Reason = "some jobs" + b.scope()
		}
	}
	if b.below != "" { // cancel only the jobs that the user has confirmed
		request.JobSelection = lookup.OwnJobs()
		for i := range jobs {
			request.Jobs = append(request.Jobs, jobs[i].ID)
		}
	}
	result, err := s.Client.CancelJobsWith(ctx, request)
	if err != nil {
		return err
	}
	result.Unknown = nil // these jobs have ended since they were listed
	if len(request.Jobs) == 0 {
		result.Ended = 0 // the user has not named the jobs that had ended
	}
	return showCanceled(s, result, nil)
}

// scope describes the flags, as in " of ann on gpu-2".
func (b *bulkCancel) scope() (text string) {
	if b.user != "" {
		text = " of " + b.user
	}
	if b.below != "" {
		text += " on " + b.below
	}
	return text
}

// find returns the jobs to cancel.
func (b *bulkCancel) find(ctx context.Context, s *session.Session, selection wire.JobSelection) ([]wire.Job, error) {
	if len(selection.States) == 0 {
		selection.States = unfinished
	}
	var claims map[string]bool
	if b.below != "" {
		if !slices.Contains(selection.States, wire.JobRunning) {
			return nil, cmdutil.Usagef("--below selects the jobs that run there, so it cannot be combined with --state waiting")
		}
		var err error
		if claims, err = claimsBelow(ctx, s, b.below); err != nil {
			return nil, err
		}
	}
	list, err := lookup.ListJobs(ctx, s.Client, wire.JobQuery{JobSelection: selection})
	if err != nil {
		return nil, err
	}
	if len(list.Unknown) > 0 {
		return nil, lookup.UnknownJobsError(list.Unknown)
	}
	for i := range list.Jobs { // an ID selects a job whoever owns it
		if j := &list.Jobs[i]; selection.User != "" && j.User != selection.User {
			return nil, cmdutil.Usagef("job %s belongs to %s, not to %s; nothing was canceled", j.ID, cmp.Or(j.User, "somebody else"), selection.User)
		}
	}
	return slices.DeleteFunc(list.Jobs, func(j wire.Job) bool { return b.below != "" && !claims[j.Consumer] }), nil
}

// claimsBelow returns the UUIDs of the claims in a provider's subtree, including those of jobs whose lease has run out.
func claimsBelow(ctx context.Context, s *session.Session, provider string) (map[string]bool, error) {
	p, err := s.Provider(ctx, provider)
	if err != nil {
		return nil, err
	}
	claims, _, err := lookup.Consumers(ctx, s.Client, client.ConsumerFilter{Below: p.UUID}, 0)
	if err != nil {
		return nil, err
	}
	unclaimed, err := s.ListUnclaimed(ctx, p.UUID)
	if err != nil {
		return nil, err
	}
	below := map[string]bool{}
	for i := range claims {
		below[claims[i].UUID] = true
	}
	for i := range unclaimed {
		if consumer := unclaimed[i].Holder.Consumer; consumer != "" {
			below[consumer] = true
		}
	}
	return below, nil
}

// confirm lists the jobs, and returns an error unless the caller agrees to cancel them.
func (b *bulkCancel) confirm(s *session.Session, jobs []wire.Job) error {
	if b.yes {
		return nil
	}
	counts := map[string]int64{}
	for i := range jobs {
		counts[jobs[i].State]++
	}
	states, total := summary(counts)
	what := treeview.Printable(fmt.Sprintf("%s%s (%s)", phrase.Count(total, "job"), b.scope(), states))
	if s.Format == session.Formats[0] {
		if err := s.Show(nil, func(out io.Writer) error { return printToConfirm(out, jobs) }); err != nil {
			return err
		}
	}
	if !render.IsTerminal(s.Cmd.OutOrStdout()) {
		return cmdutil.Usagef("canceling %s needs confirmation, but there is no terminal: add --yes", what)
	}
	if !s.Confirm("Cancel " + what + "?") {
		return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: errors.New("nothing was canceled")}
	}
	return nil
}

// printToConfirm lists the first jobs, the running ones first.
func printToConfirm(out io.Writer, jobs []wire.Job) error {
	jobs = slices.Clone(jobs)
	slices.SortStableFunc(jobs, func(a, b wire.Job) int { return strings.Compare(a.State, b.State) })
	var rows [][]string
	for _, j := range jobs[:min(len(jobs), maxJobsToConfirm)] {
		row := []string{j.ID, j.User, j.Name, j.State, j.Machine}
		for i, cell := range row {
			row[i] = treeview.Printable(render.OrDash(cell))
		}
		rows = append(rows, row)
	}
	if err := render.Table(out, []string{"id", "user", "name", "state", "machine"}, rows); err != nil {
		return err
	}
	if more := len(jobs) - len(rows); more > 0 {
		render.Linef(out, "and %d more", more)
	}
	return nil
}
