package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// defaultSince is the value of --since if no job is named.
	defaultSince = "24h"
	// maxRows limits the jobs in a table for which no job is named.
	maxRows = 1000
)

// jobList is the JSON output of "treenode jobs".
type jobList struct {
	Jobs    []wire.Job `json:"jobs"`
	Omitted int64      `json:"omitted,omitempty"`
}

type listFlags struct {
	all         bool
	user, since string
	states      []string
}

// NewJobs returns the "jobs" command.
func NewJobs() *cobra.Command {
	var flags listFlags
	cmd := &cobra.Command{
		Use:   "jobs [JOB...]",
		Short: "List jobs, and how they have ended",
		Long: "List your waiting and running jobs, and those that ended in the last day, newest last. " + jobHelp + " With one ID, " +
			"show everything about that job.\n\n" +
			"More than five jobs of one name become one row, unless you name them. Of other people's jobs, only administrators see " +
			"those that have ended.",
		Example: "  treenode jobs\n  treenode jobs lr-sweep --state failed\n  treenode jobs 53999fda\n  treenode jobs --all --since 7d -o json",
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			q, err := flags.query(args, s.Format == "table")
			if err != nil {
				return err
			}
			reviveWaiter(ctx, s)
			list, err := listJobs(ctx, s, q)
			if err != nil {
				return err
			}
			if len(list.Unknown) > 0 && len(list.Jobs) == 0 {
				return unknownError(list.Unknown)
			}
			err = s.Show(jobList{list.Jobs, list.Omitted}, func(out io.Writer) error {
				if len(q.Jobs) == 1 && len(list.Jobs) == 1 && strings.EqualFold(q.Jobs[0], list.Jobs[0].ID) {
					return printJob(out, &list.Jobs[0], list.Now)
				}
				return flags.printList(out, &list, &q)
			})
			return cmp.Or(err, unknownError(list.Unknown))
		}),
	}
	f := cmd.Flags()
	f.BoolVarP(&flags.all, "all", "a", false, "everybody's jobs")
	f.StringVarP(&flags.user, "user", "u", "", "the jobs of this user")
	f.StringVar(&flags.since, "since", "", "leave out the jobs that ended before: "+cmdutil.SinceHelp+" (default: "+defaultSince+", unless you name jobs)")
	addStateFlag(cmd, &flags.states, states)
	cmdutil.IgnoreEnvironment(cmd, "all", "user", "since")
	return session.AddFlags(cmd)
}

func (f *listFlags) query(args []string, table bool) (q wire.JobQuery, err error) {
	q.JobSelection, err = selectOwn(args, f.states, states)
	if err != nil {
		return q, err
	}
	if f.all || f.user != "" {
		q.Mine, q.Login = false, ""
		q.User = f.user
	}
	since := f.since
	if len(args) == 0 {
		since = cmp.Or(since, defaultSince)
	}
	if table && len(args) == 0 {
		q.Group, q.Limit = true, maxRows
	}
	q.Since, err = cmdutil.ParseRecent(since, 0)
	return q, err
}

func (f *listFlags) printList(out io.Writer, list *wire.JobList, q *wire.JobQuery) error {
	if len(list.Jobs)+len(list.Groups) == 0 {
		text := "No such job."
		if len(q.Jobs) == 0 {
			text = fmt.Sprintf("No such job waits, runs, or has ended since %s. --since 7d looks further back.", render.Clock(q.Since, time.Now()))
		}
		_, err := fmt.Fprintln(out, text)
		return err
	}
	type row struct {
		at    time.Time
		cells []string
	}
	var rows []row
	for _, g := range list.Groups {
		text, total := summary(g.States)
		rows = append(rows, row{g.SubmittedAt, []string{render.Count(total, "job"), g.User, g.Name, text}})
	}
	for i := range list.Jobs {
		j := &list.Jobs[i]
		rows = append(rows, row{j.SubmittedAt, []string{
			j.ID, j.User, render.OrDash(j.Name), stateText(j), render.OrDash(j.Machine), took(j, list.Now), render.OrDash(j.Command),
			render.Clock(j.SubmittedAt, time.Now()), render.OrDash(j.Reason), render.OrDash(j.Log),
		}})
	}
	slices.SortStableFunc(rows, func(a, b row) int { return a.at.Compare(b.at) })
	cells := make([][]string, len(rows))
	for i, r := range rows {
		cells[i] = r.cells
	}
	wide := []string{"submitted", "reason", "log"}
	if !f.all && !slices.ContainsFunc(cells, func(c []string) bool { return c[1] != cells[0][1] }) {
		wide = append(wide, "user")
	}
	header := []string{"id", "user", "name", "state", "machine", "took", "command", "submitted", "reason", "log"}
	if err := render.Table(render.NoWrap(out, out), header, cells, wide...); err != nil {
		return err
	}
	if list.Omitted > 0 {
		return render.Notes(out, []string{render.Count(list.Omitted, "older job") + " left out; select fewer, or use -o json."})
	}
	return nil
}

// stateText returns a job's state, with the most useful detail that fits into a column.
func stateText(j *wire.Job) string {
	switch {
	case j.OutOfTouch:
		return j.State + " (out of touch)"
	case j.State == wire.JobFailed && j.StartedAt == nil:
		return j.State + " (never started)"
	case j.State == wire.JobFailed && j.ExitCode != nil:
		return fmt.Sprintf("%s (exit %d)", j.State, *j.ExitCode)
	case j.State == wire.JobWaiting && j.Position > 0:
		return fmt.Sprintf("%s (place %d)", j.State, j.Position)
	case j.Stopping:
		return j.State + " (stopping)"
	}
	return j.State
}

// took returns how long a job has run, if that is known.
func took(j *wire.Job, now time.Time) string {
	if j.StartedAt == nil || j.State == wire.JobLost {
		return "-"
	}
	return render.Duration(max(0, cmp.Or(j.EndedAt, &now).Sub(*j.StartedAt)))
}

// printJob prints everything about a job.
func printJob(out io.Writer, j *wire.Job, now time.Time) error {
	var rows [][]string
	add := func(name, value string) {
		if value != "" && value != "-" {
			rows = append(rows, []string{name, value})
		}
	}
	addTime := func(name string, t *time.Time) {
		if t != nil {
			add(name, t.Local().Format(time.DateTime))
		}
	}
	add("id", j.ID)
	add("name", j.Name)
	add("user", j.User)
	add("project", j.Project)
	add("state", stateText(j))
	add("reason", j.Reason)
	add("command", j.Command)
	add("wants", j.Wants)
	addTime("submitted", &j.SubmittedAt)
	add("from", j.Host)
	addTime("expected", j.ExpectedStart)
	addTime("started", j.StartedAt)
	add("machine", j.Machine)
	addTime("ended", j.EndedAt)
	add("took", took(j, now))
	add("consumer", j.Consumer)
	add("log", j.Log)
	return render.Pairs(out, rows)
}
