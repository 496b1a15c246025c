package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// defaultSince is the value of --since if no job is named.
	defaultSince = "24h"
	// maxRows limits the jobs in a table for which no job is named.
	maxRows = 1000
	// These limit a command line in a table, and a reason beside a state.
	maxCommandRunes, maxReasonRunes = 60, 30
)

// jobList is the JSON output of "treenode jobs".
type jobList struct {
	Jobs    []shownJob          `json:"jobs"`
	Omitted int64               `json:"omitted,omitempty"`
	Avoided []wire.JobAvoidance `json:"avoided,omitempty"`
}

type listFlags struct {
	all, mine   bool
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
			if flags.mine && (flags.all || flags.user != "") {
				return cmdutil.Usagef("--mine cannot be combined with --all or --user")
			}
			q, err := flags.query(args, s.Format == "table")
			if err != nil {
				return err
			}
			reviveWaiter(ctx, s)
			list, err := lookup.ListJobs(ctx, s.Client, q)
			if err != nil {
				return err
			}
			if len(list.Unknown) > 0 && len(list.Jobs) == 0 {
				return lookup.UnknownJobsError(list.Unknown)
			}
			jobs := shown(list.Jobs)
			addOrders(jobs, len(args) > 0, s.Format == "table")
			err = s.Show(jobList{jobs, list.Omitted, list.Avoided}, func(out io.Writer) error {
				if len(q.Jobs) == 1 && len(list.Jobs) == 1 && strings.EqualFold(q.Jobs[0], list.Jobs[0].ID) {
					return printJob(out, &jobs[0], list.Now)
				}
				return flags.printList(out, &list, jobs, &q, s.Wide)
			})
			return cmp.Or(err, lookup.UnknownJobsError(list.Unknown))
		}),
	}
	f := cmd.Flags()
	f.BoolVarP(&flags.all, "all", "a", false, "everybody's jobs")
	f.BoolVar(&flags.mine, "mine", false, "your jobs, which is the default")
	f.StringVarP(&flags.user, "user", "u", "", "the jobs of this user")
	f.StringVar(&flags.since, "since", "", "leave out the jobs that ended before: "+cmdutil.SinceHelp+" (default: "+defaultSince+", unless you name jobs)")
	cmdutil.AddStateFlag(cmd, &flags.states, states)
	cmdutil.IgnoreEnvironment(cmd, "all", "mine", "user", "since")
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

// noJobText says what a query has not found.
func (f *listFlags) noJobText(q *wire.JobQuery) string {
	text := "You have no job"
	switch {
	case len(q.Jobs) > 0:
		text = "Among those, there is no job"
	case f.user != "":
		text = treeview.Printable(f.user) + " has no job"
	case f.all:
		text = "There is no job"
	}
	if len(q.States) > 0 {
		text += " in the state " + strings.Join(q.States, " or ")
	}
	selectsEnded := len(q.States) == 0 || slices.ContainsFunc(q.States, func(state string) bool { return !slices.Contains(unfinished, state) })
	if q.Since.IsZero() || !selectsEnded {
		return text + "."
	}
	text += " since " + render.Clock(q.Since, time.Now()) + "."
	if f.since == "" {
		text += " --since 7d looks further back."
	}
	return text
}

// printList prints the groups of a list, and its jobs. If whole is set, long command lines are not shortened.
func (f *listFlags) printList(out io.Writer, list *wire.JobList, jobs []shownJob, q *wire.JobQuery, whole bool) error {
	if len(jobs)+len(list.Groups) == 0 {
		_, err := fmt.Fprintln(out, f.noJobText(q))
		return err
	}
	type row struct {
		at    time.Time
		cells []string
	}
	var rows []row
	for _, g := range list.Groups {
		text, total := summary(g.States)
		if g.Retried > 0 {
			text += " (" + render.Number(g.Retried) + " retried)"
		}
		if g.AboveLimit > 0 {
			text += " (" + render.Number(g.AboveLimit) + " above a limit)"
		}
		if _, n := summary(g.Dismissed); n > 0 {
			text += " (" + render.Number(n) + " dismissed)"
		}
		if g.OutOfTouch > 0 {
			text += " (" + render.Number(g.OutOfTouch) + " out of touch)"
		}
		rows = append(rows, row{g.SubmittedAt, []string{phrase.Count(total, "job"), g.User, g.Name, text, origin(slices.Sorted(maps.Keys(g.WaitingOn))...)}})
	}
	for i := range jobs {
		j := &jobs[i]
		machine, command := j.Machine, cmp.Or(j.CommandLine, j.Command)
		if j.State == wire.JobWaiting {
			machine = origin(j.Host)
		}
		if j.valuesText != "" && len(q.Jobs) > 0 && !whole { // the commands of a sweep differ only in these values
			command = j.valuesText
		}
		if !whole {
			command = shorten(command, maxCommandRunes)
		}
		rows = append(rows, row{j.SubmittedAt, []string{
			j.ID, j.User, render.OrDash(j.Name), stateText(j), render.OrDash(machine), took(j.Job, list.Now), gpuUse(j.Job), render.OrDash(command),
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
	if !slices.ContainsFunc(jobs, func(j shownJob) bool { return j.GPUUse != nil }) {
		wide = append(wide, "gpu use")
	}
	header := []string{"id", "user", "name", "state", "machine", "took", "gpu use", "command", "submitted", "reason", "log"}
	if err := render.Table(render.NoWrap(out, out), header, cells, wide...); err != nil {
		return err
	}
	notes := avoidanceNotes(list)
	if list.Omitted > 0 {
		notes = append(notes, phrase.Count(list.Omitted, "older job")+" left out; select fewer, or use -o json.")
	}
	return render.Notes(out, notes)
}

func shorten(text string, maxRunes int) string {
	if runes := []rune(text); len(runes) > maxRunes {
		return string(runes[:maxRunes-1]) + "…"
	}
	return text
}

// origin formats the machines on which jobs were submitted and wait. A job of "treenode run" has none.
func origin(hosts ...string) string {
	if text := strings.Join(hosts, ", "); text != "" {
		return "from " + text
	}
	return ""
}

// stateText returns a job's state for people, with its part if it has parts.
func stateText(j *shownJob) string {
	if j.Part == 0 {
		return stateWithDetail(j)
	}
	return fmt.Sprintf("%s, part %d/%d", stateWithDetail(j), j.Part, j.MaxParts)
}

// stateWithDetail returns a job's state, with the most useful detail that fits into a column.
func stateWithDetail(j *shownJob) string {
	switch {
	case j.hindered:
		return j.State + " (cannot start)"
	case j.OutOfTouch:
		return j.State + " (out of touch)"
	case j.AboveLimit:
		return j.State + " (needs a higher limit)"
	case j.Held:
		return j.State + " (" + shorten(j.Reason, maxReasonRunes) + ")"
	case j.RetriedAs != "":
		return j.State + " (retried)"
	case j.Dismissed && j.Ended():
		return j.State + " (dismissed)"
	case j.State == wire.JobFailed && j.StartedAt == nil:
		return j.State + " (never started)"
	case j.State == wire.JobFailed && j.ExitCode != nil:
		return fmt.Sprintf("%s (exit %d)", j.State, *j.ExitCode)
	case j.State == wire.JobWaiting && j.Position > 0:
		return fmt.Sprintf("%s (place %d)", j.State, j.Position)
	case j.Stopping:
		return j.State + " (stopping)"
	case j.IdleStopAt != nil:
		return j.State + " (idle: stops at " + render.Clock(*j.IdleStopAt, time.Now()) + ")"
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

// gpuUse returns the mean utilization and the peak memory of a job's GPUs, if they are known.
func gpuUse(j *wire.Job) string {
	switch use := j.GPUUse; {
	case use == nil:
		return "-"
	case use.PeakMemoryMiB < 1024:
		return fmt.Sprintf("%d%%, peak %d MiB", use.MeanUtilization, use.PeakMemoryMiB)
	default:
		return fmt.Sprintf("%d%%, peak %.1f GiB", use.MeanUtilization, float64(use.PeakMemoryMiB)/1024)
	}
}

// printJob prints everything about a job.
func printJob(out io.Writer, j *shownJob, now time.Time) error {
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
	add("behind", aheadText(j.Ahead))
	add("advice", search.ShorterText(wire.Waiting{FitsForSeconds: j.FitsForSeconds}))
	add("command", cmp.Or(j.CommandLine, j.Command))
	add("values", j.valuesText)
	add("wants", j.Wants)
	add("after", j.After)
	if j.MaxRunning > 0 {
		add("max running", render.Number(j.MaxRunning))
	}
	add("retried as", j.RetriedAs)
	addTime("submitted", &j.SubmittedAt)
	add("from", j.Host)
	addTime("expected", j.ExpectedStart)
	addTime("started", j.StartedAt)
	add("machine", j.Machine)
	add("gpus", strings.ReplaceAll(j.GPUs, ",", ", "))
	addTime("ended", j.EndedAt)
	add("took", took(j.Job, now))
	add("gpu use", gpuUse(j.Job))
	add("consumer", j.Consumer)
	add("copy", j.Copy)
	add("log", j.Log)
	return render.Pairs(out, rows)
}
