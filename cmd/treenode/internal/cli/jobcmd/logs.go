package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/joblog"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// followInterval is how often a followed log is read.
const followInterval = time.Second / 4

// NewLogs returns the "logs" command.
func NewLogs() *cobra.Command {
	var follow bool
	var tail int
	cmd := &cobra.Command{
		Use:   "logs JOB",
		Short: "Print the output of a submitted job",
		Long: "Print the log of a submitted job. JOB is an ID, or a name, which selects the job of that name that has started last. " +
			"A name skips the jobs that had ended before its latest submission. " +
			"A log on another machine is read through ssh, which \"treenode login --everywhere\" prepares. If that fails, the error says where the file is.",
		Example: "  treenode logs 53999fda --tail 20\n  treenode logs -f lr-sweep",
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			if tail < 0 {
				return cmdutil.Usagef("--tail: %d must not be negative", tail)
			}
			j, err := jobWithLog(ctx, s, args)
			if err != nil {
				return err
			}
			log := newLogReader(ctx, s)
			defer log.Close()
			if s.Cmd.Flags().Changed("tail") {
				log.Tail = &tail
			}
			if err := log.Print(ctx, j); err != nil || !follow || j.Ended() {
				return err
			}
			if err := followLog(ctx, s, log, j); ctx.Err() == nil {
				return err
			}
			return nil // Ctrl-C is the usual way to stop
		}),
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "go on printing until the job has ended")
	cmd.Flags().IntVarP(&tail, "tail", "n", 0, "begin with this `number` of last lines (default: all)")
	accept := cmd.Flags().Bool(dispatch.AcceptFlag, false, "for \"treenode logs\" on another machine")
	cmd.Flags().Lookup(dispatch.AcceptFlag).Hidden = true
	cmdutil.IgnoreEnvironment(cmd, "follow", "tail", dispatch.AcceptFlag)
	printLog := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *accept { // serving a log needs no cluster
			return joblog.Serve(cmd.InOrStdin(), cmd.OutOrStdout())
		}
		return printLog(cmd, args)
	}
	return session.AddFlags(cmd)
}

// jobWithLog returns the job that an argument selects.
func jobWithLog(ctx context.Context, s *session.Session, args []string) (*wire.Job, error) {
	found, err := lookup.FindJobs(ctx, s.Client, args)
	jobs := found.Jobs
	if err != nil {
		return nil, err
	}
	s.StopProgress()
	i := slices.IndexFunc(jobs, func(j wire.Job) bool { return j.ID == jobid.Clean(args[0]) })
	if i < 0 {
		i = lastStarted(jobs, latestSubmission(args[0], jobs))
		if len(jobs) > 1 {
			render.Linef(s.Cmd.ErrOrStderr(), "treenode: %d jobs have this name; this is the log of %s%s", len(jobs), jobs[i].ID, failureHint(jobs, i))
		}
	}
	j := &jobs[i]
	if j.Log == "" {
		return nil, fmt.Errorf("job %s has no log that you may see: only a job of \"treenode submit\" without --attach has one, and only for its owner", j.ID)
	}
	return j, nil
}

// failureHint names a job that has failed and still counts, unless the shown job is itself such a failure.
func failureHint(jobs []wire.Job, shown int) string {
	failed := func(j wire.Job) bool {
		return (j.State == wire.JobFailed || j.State == wire.JobTimeout) && j.Counts()
	}
	if i := slices.IndexFunc(jobs, failed); i >= 0 && !failed(jobs[shown]) {
		return ". For one that has not succeeded: treenode logs " + jobs[i].ID
	}
	return ""
}

// lastStarted returns the index of the job that has started last, or of the first if none has. It skips the jobs that had
// ended or were dismissed before the latest submission, and returns the last index if that leaves no job.
func lastStarted(jobs []wire.Job, latest time.Time) int {
	last := -1
	for i := range jobs {
		switch j := &jobs[i]; {
		case endedBefore(j, latest), j.Dismissed && j.SubmittedAt.Before(latest):
		case last < 0, j.StartedAt != nil && (jobs[last].StartedAt == nil || j.StartedAt.After(*jobs[last].StartedAt)):
			last = i
		}
	}
	if last < 0 {
		return len(jobs) - 1
	}
	return last
}

func newLogReader(ctx context.Context, s *session.Session) *joblog.Reader {
	hostName, _ := os.Hostname() // the provider's name may still match
	providerName := sync.OnceValue(func() string {
		host := dispatch.ThisHost()
		if host == "" {
			return ""
		}
		p, _ := s.Client.Provider(ctx, host) // after an error, the log is read as if it were on another machine
		return p.Name
	})
	return &joblog.Reader{
		Out:      s.Cmd.OutOrStdout(),
		IsHere:   func(machine string) bool { return machine != "" && (machine == hostName || machine == providerName()) },
		Progress: func(what string) func() { return render.Progress(s.Cmd.ErrOrStderr(), what) },
		Notify:   func(text string) { render.Linef(s.Cmd.ErrOrStderr(), "treenode: %s", text) },
	}
}

// followLog prints what is added to the log until the job has ended.
func followLog(ctx context.Context, s *session.Session, log *joblog.Reader, j *wire.Job) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var latest atomic.Pointer[wire.Job] // the record names the machine once the job has started
	latest.Store(j)
	ended := make(chan error, 1)
	go func() {
		w := &watcher{session: s, selection: wire.JobSelection{Jobs: []string{j.ID}}}
		for {
			list, over, err := w.poll(ctx, false)
			if i := slices.IndexFunc(list.Jobs, func(other wire.Job) bool { return other.ID == j.ID && other.Log != "" }); i >= 0 {
				latest.Store(&list.Jobs[i])
			}
			if over || err != nil || !sleep.For(ctx, pollInterval) {
				ended <- err
				return
			}
		}
	}()
	for {
		select {
		case err := <-ended:
			return cmp.Or(log.Print(ctx, latest.Load()), err)
		case <-time.After(followInterval):
			if err := log.Print(ctx, latest.Load()); err != nil {
				return err
			}
		}
	}
}
