package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
)

// This file has the processes on the machine where a submitted job starts.

// identifyTimeout leaves "treenode submit --accept" the time to say that it cannot reach the cluster.
const identifyTimeout = 7 * time.Second

// acceptJob is "treenode submit --accept".
func acceptJob(cmd *cobra.Command, flags *claimFlags) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), identifyTimeout)
	defer cancel()
	var self submit.Identity
	s, err := connectHere(ctx, cmd, flags)
	if err == nil {
		self, err = identify(ctx, s, flags)
		s.Close()
	}
	if err != nil {
		self.Error, _, _ = strings.Cut(lifecycle.ErrorText(err), "\n")
	}
	return submit.Accept(context.WithoutCancel(ctx), self, cmd.InOrStdin(), cmd.OutOrStdout())
}

// superviseSubmitted is supervise for "treenode run --submitted". Its standard output and error are the job's log,
// in which it writes nothing until it has taken the claim over.
func superviseSubmitted(cmd *cobra.Command, flags claimFlags) error {
	supervisor, ctx := job.Supervise(cmd.Context())
	cmd.SetErr(supervisor.Stderr())
	order, respond, err := submit.ReceiveOrder()
	j := &submittedJob{Order: order, respond: respond}
	var result job.Result
	if err == nil {
		result, err = j.run(ctx, cmd, &flags, supervisor)
	}
	supervisor.Close()
	if !j.tookOver {
		declined, _ := errors.AsType[*lifecycle.Declined](err)
		respond(cmp.Or(declined, &lifecycle.Declined{Reason: lifecycle.ErrorText(startFailure(ctx, err))}))
		return &ExitError{ExitFailed}
	}

	outcome := "has ended"
	switch {
	case err != nil:
		err = startFailure(ctx, err)
		outcome, result.Code = fmt.Sprintf("never started (%s), and has ended", lifecycle.ErrorText(err)), ExitFailed
		if coded, ok := errors.AsType[*cmdutil.CodeError](err); ok {
			result.Code = coded.Code
		} else if coded, ok := errors.AsType[*lifecycle.Error](err); ok {
			result.Code = coded.Code
		}
	case result.Cause == job.Lost:
		outcome = "has lost its claim, and has ended"
	case result.Cause == job.Expired:
		outcome = "has reached its time limit, and has ended"
	}
	last := fmt.Sprintf("job %s %s with exit code %d", order.ID, outcome, result.Code)
	if submit.Log(order.Log).Printf("%s", last) != nil { // the file may have been moved
		_, _ = io.WriteString(os.Stderr, submit.Line("%s", last))
	}
	return &ExitError{result.Code}
}

type submittedJob struct {
	submit.Order
	respond  func(*lifecycle.Declined)
	tookOver bool
}

func (j *submittedJob) run(ctx context.Context, cmd *cobra.Command, flags *claimFlags, supervisor *job.Supervisor) (job.Result, error) {
	s, err := connectHere(ctx, cmd, flags)
	if err != nil {
		return job.Result{}, err
	}
	defer s.Close()
	syscall.Umask(j.Umask)
	spec := lifecycle.Spec{
		ID: j.ID, Offer: &j.Offer, Request: j.Owner, Lease: j.Lease, For: j.For, Grace: j.Grace, Naming: j.Naming,
		Args: submit.Convert[string](j.Args), Env: submit.Convert[string](j.Env),
	}
	if dir, set := os.LookupEnv(submit.RunDirVariable); set {
		spec.Env = append(spec.Env, submit.RunDirVariable+"="+dir)
	}
	spec.Details = cmdutil.JobDetails(os.Getppid(), spec.Args)
	spec.Details.Command = j.Command // this process has another PATH
	report := &reporter{session: s, flags: &claimFlags{lease: j.Lease, maxDuration: j.For}}
	var early []string
	events := lifecycle.Events{
		Acquired: report.describeGrant, Unconfirmed: report.reportUnconfirmed,
		Warn: func(text string) {
			if j.tookOver {
				warn(s, "%s", text)
			} else {
				early = append(early, text)
			}
		},
		Entered: func(state lifecycle.State) {
			if state != lifecycle.Running {
				return
			}
			j.tookOver = true
			_, _ = io.WriteString(cmd.ErrOrStderr(), submit.Line("job %s starts on %s", j.ID, spec.Details.Host))
			j.respond(nil)
			for _, text := range early {
				warn(s, "%s", text)
			}
		},
	}
	return lifecycle.Run(ctx, s.Client, spec, thisMachine(flags.dir, supervisor), events)
}
