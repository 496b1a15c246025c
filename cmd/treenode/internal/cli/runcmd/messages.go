package runcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file tells the user what a job does.

// assumedJobLength is the length assumed for a job without --for, when warning about token expiry.
const assumedJobLength = 7 * 24 * time.Hour

// reporter prints the events of a job to standard error. Standard output belongs to the command.
type reporter struct {
	session *session.Session
	flags   *claimFlags
	wait    *search.WaitPrinter
	id      string // of the job, unless it uses an existing claim
	args    []string
	giveUp  context.CancelCauseFunc // ends the wait with an error
	// trustCheck calls checkTrust, unless the cluster responds first.
	trustCheck *time.Timer

	queued         bool // the job has had a place in the queue
	suggested      bool
	warnedOfDaemon bool
	daemons        jobscript.Daemons
}

// newReporter returns the reporter of a job that is about to wait, and the context for that wait.
func newReporter(ctx context.Context, s *session.Session, flags *claimFlags, args []string) (*reporter, context.Context) {
	ctx, giveUp := context.WithCancelCause(ctx)
	c := &reporter{session: s, flags: flags, args: args, giveUp: giveUp}
	c.wait = search.NewWaitPrinter(ctx, s, func(text string) { warn(s, "%s", text) })
	c.trustCheck = time.AfterFunc(trustCheckDelay, func() { c.checkTrust(ctx) })
	return c, ctx
}

// close stops the reporter's messages, and cancels the context that newReporter has returned.
func (c *reporter) close() {
	c.wait.Stop()
	c.trustCheck.Stop()
	c.giveUp(nil)
}

func (c *reporter) events() lifecycle.Events {
	return lifecycle.Events{
		Waiting: c.waiting, Acquired: c.acquired, Unconfirmed: c.reportUnconfirmed,
		Warn: func(text string) { warn(c.session, "%s", text) },
	}
}

func warn(s *session.Session, format string, args ...any) {
	fmt.Fprintln(s.Cmd.ErrOrStderr(), "treenode:", treeview.Printable(fmt.Sprintf(format, args...)))
}

// waiting reports what the job waits for.
func (c *reporter) waiting(ctx context.Context, q wire.Question, status wire.Waiting) {
	if !c.queued && status.Cause == client.WaitingForCluster {
		c.checkTrust(ctx) // the nodes may have been down at the first check
	}
	if !c.queued && status.Cause != client.WaitingForCluster {
		c.queued = true
		c.trustCheck.Stop()
		warn(c.session, "job %s is in the queue", c.id)
	}
	c.wait.Update(ctx, status)
	if status.Cause == wire.WaitingForRoom && status.Reason != wire.BecausePoolsClosed {
		c.suggestMachines(ctx, q)
	}
}

// checkTrust ends the wait if the connection lacks the cluster's CA. It may be called concurrently.
func (c *reporter) checkTrust(ctx context.Context) {
	if err := c.session.CheckTrust(ctx); err != nil {
		c.giveUp(err)
	}
}

// warnOfDaemon warns, once, if the command would leave its work to a daemon.
func (c *reporter) warnOfDaemon() {
	if c.warnedOfDaemon {
		return
	}
	for _, line := range c.daemons.Warning() {
		c.warnedOfDaemon = true
		warn(c.session, "%s", line)
	}
}

// suggestMachines prints, once, other machines that have enough free resources, and the command that uses them. Only "treenode
// run" is bound to a machine.
func (c *reporter) suggestMachines(ctx context.Context, q wire.Question) {
	if c.suggested || c.session.Cmd.Name() != "run" || c.flags.anywhere || c.session.Format != "table" {
		return
	}
	c.suggested = true
	if names := machinesWithCapacity(ctx, c.session, q); len(names) > 0 {
		warn(c.session, "other machines have room now: %s", strings.Join(names, ", "))
		command := []string{"COMMAND"} // arguments can hold secrets, and others may read a log
		if render.IsTerminal(c.session.Cmd.ErrOrStderr()) {
			command = c.args
		}
		warn(c.session, "to start there: %s", attachCommand(os.Args[1:len(os.Args)-len(c.args)], command))
	}
}

// explain converts an error of lifecycle.Run to the error and exit code of "treenode run".
func (c *reporter) explain(ctx context.Context, err error) error {
	s := c.session
	if e, ok := errors.AsType[*lifecycle.DurationError](err); ok {
		longest := render.Duration(e.Longest)
		return fmt.Errorf("a claim of user %s may last at most %s: use --for %s or less, or omit --for", e.User, longest, longest)
	}
	if e, ok := errors.AsType[*lifecycle.ElsewhereError](err); ok {
		return fmt.Errorf("the claim %s is on %s, not on this machine: run the command there", c.flags.existing, search.MachineNames(e.Details, e.Allocations))
	}
	if errors.Is(err, lifecycle.ErrNoHost) {
		return cmdutil.Usagef("%w: %s has no file \"host\". Start \"treenode agent\" on this machine, or name the machine's provider with --below", err, c.flags.dir)
	}
	e, ok := errors.AsType[*lifecycle.Error](err)
	if !ok {
		return s.ExplainError(err)
	}
	if e.Question != nil {
		if rejection, ok := errors.AsType[*client.Error](e.Err); ok && rejection.Explanation != nil && s.Format == "table" {
			if err := search.PrintExplanation(s.Cmd.ErrOrStderr(), *rejection.Explanation, search.PlaceNoun(*e.Question)); err != nil {
				return err
			}
		}
		if client.CodeOf(e.Err) != wire.CodeLimitExceeded {
			c.suggestMachines(ctx, *e.Question)
		}
	}
	return &cmdutil.CodeError{Code: e.Code, Err: s.ExplainError(e.Err)}
}

// acquired reports the claim with which the command starts.
func (c *reporter) acquired(g lifecycle.Grant) {
	c.wait.Stop()
	c.trustCheck.Stop()
	c.warnOfDaemon() // a tmux server may have started during the wait
	c.describeGrant(g)
}

func (c *reporter) describeGrant(g lifecycle.Grant) {
	c.warnAtStart(g)
	longest := time.Duration(g.Chosen.ForSeconds) * time.Second
	if longest > 0 && (c.flags.maxDuration <= 0 || c.flags.maxDuration > longest+time.Minute) {
		warn(c.session, "the command will be stopped after %s, the longest that your claims may last (including --grace)", render.Duration(longest))
	}
	if g.Chosen.Backfill {
		warn(c.session, "this job starts early, by backfill, because it will end before a waiting job needs its resources: it can't be extended so far that it delays one")
	}
	if slices.ContainsFunc(g.Details.Providers, func(p wire.Provider) bool { return slices.Contains(p.Traits, gpu.TraitSimulated) }) {
		warn(c.session, "these GPUs are simulated: the command runs on this machine, with the same variables as for real GPUs")
	}
	warn(c.session, "got %s for job %s", strings.Join(lifecycle.AllocationNames(g.Chosen.Allocations), " "), jobid.Of(g.Chosen.Consumer))
}

// warnAtStart warns about conditions that could stop the job later.
func (c *reporter) warnAtStart(g lifecycle.Grant) {
	s, o := c.session, c.flags
	switch remote := g.RemoteGPUs; {
	case len(remote) > 0 && g.Host == "":
		warn(s, "warning: the GPUs are on %s; if that is not this machine, the command can't use them", search.MachineNames(g.Details, remote))
	case len(remote) > 0:
		warn(s, "warning: the GPUs are on %s, not on this machine: a command that runs here can't use them", search.MachineNames(g.Details, remote))
	case len(g.Unprotected) > 0 && o.existing == "":
		names := lifecycle.AllocationNames(g.Unprotected)
		for i, a := range g.Unprotected {
			if len(a.IDs) > 0 { // the provider can be this machine itself
				names[i] = "the ids of " + a.Name
			}
		}
		// The job stops five sixths of a lease after its last renewal, which can be a third of a lease old.
		warn(s, "warning: %s cannot be locked on this machine, so the command may be stopped if the cluster is unreachable for %v or more, before another job can get the same resources",
			strings.Join(names, ", "), (o.lease / 2).Round(time.Second))
	}

	if hold := g.Details.Hold; hold.StopsWith != "" {
		outer := jobid.Of(hold.StopsWith)
		warn(s, "warning: this job runs inside job %s, and is stopped with it %s; for more time: treenode claim extend %[1]s --for +1h",
			outer, render.EndText(&wire.Consumer{Until: hold.StopsAt}, s.Now()))
	}

	length := assumedJobLength
	if until := g.Details.Hold.Until; o.existing != "" && until != nil {
		length = until.Sub(g.At)
		if o.maxDuration > 0 {
			length = min(length, o.maxDuration)
		}
	} else if o.maxDuration > 0 {
		length = o.maxDuration
	}
	if expires := g.Details.TokenExpires; !expires.IsZero() && expires.Sub(g.At) < length {
		warn(s, "warning: your token expires in %s; if the command still runs then, its claim can't be renewed. %s", render.Duration(expires.Sub(g.At)), c.tokenAdvice())
	}
}

func (c *reporter) tokenAdvice() string {
	if path, _ := c.session.Cmd.Flags().GetString("token-file"); path != "" {
		return "Put a new token into " + path
	}
	if c.session.UsesLogin() {
		return "Log in again with a new token: the running command will use it"
	}
	return "With --token-file, you can replace the token while a command runs"
}

// reportUnconfirmed reports that the job runs without a confirmed claim or, if err is nil, that the
// claim is confirmed again. The next renewal waits for this call, so the call does not wait for a log that hangs.
func (c *reporter) reportUnconfirmed(err error) {
	stall.Start(func() { c.printUnconfirmed(err) }).Wait()
}

func (c *reporter) printUnconfirmed(err error) {
	s := c.session
	switch code := client.CodeOf(err); {
	case err == nil:
		warn(s, "the cluster has confirmed the claim again")
	case code == wire.CodeUnauthenticated:
		warn(s, "warning: the cluster rejects your token, which may have expired; still trying to keep the claim. %s", c.tokenAdvice())
	case code == wire.CodeClusterMismatch:
		warn(s, "warning: the cluster was restored or replaced; trying to get the claim back")
	case code == wire.CodeDeadline:
		warn(s, "warning: the cluster has not confirmed the claim for %v; the command keeps running, and treenode keeps trying", c.flags.lease)
	default:
		warn(s, "warning: %s; the command keeps running, and treenode keeps trying", lifecycle.ErrorText(err))
	}
}
