package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/handover"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// pollInterval is how often the cluster is asked whether jobs have ended, and pollTimeout limits one such request.
	pollInterval = time.Second
	pollTimeout  = 5 * time.Second
	// reviveInterval is how often the user's waiter is started if it is missing.
	reviveInterval = 10 * time.Second
	// vanishedFor is how long a job may be in no list. A job of "treenode run" whose claim is released has its record
	// only once it has noticed that, and has stopped.
	vanishedFor = 30 * time.Second
)

// NewWait returns the "wait" command.
func NewWait() *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "wait JOB...",
		Short: "Wait until jobs have ended",
		Long: "Wait until jobs have ended, also through an outage of the cluster. " + jobHelp + "\n\n" +
			"Exit codes: 0 if all are done. Otherwise the first job that is not decides: the code of \"treenode run\" if it has " +
			"failed, 123 if it was canceled, 124 if its time was over, 125 if it is lost. 122 means that --wait is over, and 125 " +
			"also that a job is unknown.",
		Example: "  treenode wait lr-sweep && python plot.py\n  treenode wait 53999fda 7d87bfb5 --wait 2h",
		Args:    cobra.MinimumNArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			selection, err := selectOwn(args, nil, nil)
			if err != nil {
				return err
			}
			if limit < 0 {
				return cmdutil.Usagef("--wait: %v must not be negative", limit)
			}
			w := &watcher{session: s, selection: selection}
			if s.Cmd.Flags().Changed("wait") {
				w.deadline = time.Now().Add(limit)
			}
			list, err := w.wait(ctx)
			if _, coded := errors.AsType[*cmdutil.CodeError](err); err != nil && !coded {
				err = &cmdutil.CodeError{Code: job.CodeFailed, Err: s.ExplainError(err)} // a low code would look like a job's
			}
			if err != nil {
				return err
			}
			return showEnds(s, selection.Jobs, list)
		}),
	}
	cmd.Flags().DurationVar(&limit, "wait", 0, "give up after this long (default: no limit)")
	cmd.Flags().Lookup("wait").DefValue = ""
	cmdutil.IgnoreEnvironment(cmd, "wait") // TREENODE_WAIT is for the queue
	return session.AddFlags(cmd)
}

// watcher asks again and again whether jobs have ended.
type watcher struct {
	session   *session.Session
	selection wire.JobSelection
	deadline  time.Time // zero for none

	// progress describes the jobs as they were last seen. It is nil until then.
	progress atomic.Pointer[string]
	// missingSince is when some of them began to be in no list.
	missingSince time.Time
	warned       bool // of the present outage
}

// wait returns the jobs once all have ended.
func (w *watcher) wait(ctx context.Context) ([]wire.Job, error) {
	w.session.StopProgress()
	w.session.StopProgress = render.ProgressFunc(w.session.Cmd.ErrOrStderr(), w.describe)
	defer w.session.StopProgress()
	for revived := (time.Time{}); ; {
		if time.Since(revived) >= reviveInterval {
			reviveWaiter(ctx, w.session)
			revived = time.Now()
		}
		list, ended, err := w.poll(ctx, true)
		if ended && len(list.Groups) > 0 {
			list, ended, err = w.poll(ctx, false)
		}
		pause := pollInterval
		if !w.deadline.IsZero() {
			pause = min(pause, time.Until(w.deadline))
		}
		switch {
		case ended:
			return list.Jobs, nil
		case err != nil && ctx.Err() == nil:
			return nil, err
		case pause <= 0:
			return nil, &cmdutil.CodeError{Code: job.CodeNoRoom, Err: fmt.Errorf("--wait is over: %s", w.describe())}
		case !lifecycle.Pause(ctx, pause):
			return nil, &cmdutil.CodeError{Code: job.CodeSignal + int(syscall.SIGINT), Err: errors.New("interrupted; the jobs go on")}
		}
	}
}

func (w *watcher) describe() string {
	return *cmp.Or(w.progress.Load(), new("waiting for the cluster"))
}

// poll makes one request, and reports whether all jobs have ended. An outage is no error.
func (w *watcher) poll(ctx context.Context, group bool) (_ wire.JobList, ended bool, _ error) {
	attempt, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	list, err := w.session.Jobs(attempt, wire.JobQuery{JobSelection: w.selection, Group: group})
	switch {
	case lifecycle.KeepsNoRecords(err):
		return list, false, errors.New(explainOldCluster(err).Error())
	case client.CodeOf(err) == wire.CodeClusterMismatch:
		handover.FollowRestore(w.session.Client)
		return list, false, nil
	case client.IsNotApplied(err), client.IsUnknown(err):
		w.warnOfOutage(ctx, err)
		return list, false, nil
	case err != nil:
		return list, false, err
	}
	w.warned = false
	if len(list.Unknown) > 0 {
		return list, false, w.missing(&list)
	}
	w.missingSince = time.Time{}
	counts := countStates(list.Jobs)
	for _, g := range list.Groups {
		for state, n := range g.States {
			counts[state] += n
		}
	}
	text, _ := summary(counts)
	w.progress.Store(&text)
	return list, counts[wire.JobWaiting]+counts[wire.JobRunning] == 0 && !list.Incomplete, nil
}

func (w *watcher) warnOfOutage(ctx context.Context, err error) {
	w.missingSince = time.Time{}
	if !w.warned && ctx.Err() == nil && w.session.Format == "table" {
		w.warned = true
		fmt.Fprintf(w.session.Cmd.ErrOrStderr(), "%streenode: the cluster does not respond (%s); still waiting\n",
			clearLine(w.session.Cmd.ErrOrStderr()), lifecycle.ErrorText(err))
	}
}

// clearLine returns what erases the progress line, if there is one.
func clearLine(out io.Writer) string {
	if render.IsTerminal(out) {
		return "\r\x1b[K"
	}
	return ""
}

// missing returns the error for jobs that are in no list, unless they may return.
func (w *watcher) missing(list *wire.JobList) error {
	if w.missingSince.IsZero() || list.Incomplete {
		w.missingSince = time.Now()
	}
	switch seenBefore := w.progress.Load() != nil; {
	case list.Incomplete:
		return nil
	case !seenBefore:
		return unknownError(list.Unknown)
	case time.Since(w.missingSince) < vanishedFor:
		return nil
	}
	return fmt.Errorf("the job %s is gone, and has left no record of its end", someOf(list.Unknown))
}

func countStates(jobs []wire.Job) map[string]int64 {
	counts := map[string]int64{}
	for i := range jobs {
		counts[jobs[i].State]++
	}
	return counts
}

// showEnds prints the jobs if the format is for programs. It returns the error for the first job that is not done,
// in the order of refs.
func showEnds(s *session.Session, refs []string, jobs []wire.Job) error {
	if err := s.Show(jobList{Jobs: jobs}, func(io.Writer) error { return nil }); err != nil {
		return err
	}
	text, total := summary(countStates(jobs))
	failed := slices.DeleteFunc(slices.Clone(jobs), func(j wire.Job) bool { return j.State == wire.JobDone })
	for _, ref := range refs {
		i := slices.IndexFunc(failed, func(j wire.Job) bool { return j.Name == ref || strings.EqualFold(j.ID, ref) })
		if i < 0 {
			continue
		}
		message := lookup.DescribeEnd(&failed[i])
		if total > 1 {
			message += "; in all, " + text
		}
		code := cmp.Or(failed[i].ExitCode, new(int64(job.CodeFailed)))
		return &cmdutil.CodeError{Code: int(*code), Err: errors.New(treeview.Printable(message))}
	}
	return nil
}
