package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file is the process that waits for a submitted job. It has the caller's standard output and error until the
// job is in the queue, and then only the log.

const (
	// waiterName is the first argument of that process.
	waiterName = "tn-waiter"
	// detachedDescriptor is the pipe on which it tells "treenode submit" to return.
	detachedDescriptor = 3
	maxWaiterThreads   = 6

	// idPattern stands for the job's ID in --log.
	idPattern          = "%j"
	defaultLogPattern  = "treenode-%j.log"
	unbufferedVariable = "PYTHONUNBUFFERED"
)

var (
	errInterrupted = errors.New("\"treenode submit\" was interrupted")
	errUnprinted   = errors.New("the job is canceled, because its ID could not be printed")
	errSignaled    = errors.New("its waiting process was ended by a signal, as at a shutdown of this machine; submit it again")
)

// submission is the output of "treenode submit".
type submission struct {
	ID  string `json:"id"`
	Log string `json:"log"`
	// Machines are those that are eligible, and LeftOut says why others are not.
	Machines []string `json:"machines"`
	LeftOut  []string `json:"left_out,omitempty"`
}

type waiter struct {
	submission
	logPattern string // --log
	quiet      bool

	session *session.Session
	log     submit.Log
	ownsLog bool   // the job has created it
	wants   string // what the job waits for, in words
	giveUp  context.CancelCauseFunc

	detached atomic.Bool
	reason   string // of the wait, as last logged
	// offeredSize is the size of the log at the latest offer.
	offeredSize int64
}

// IsWaiter reports whether "treenode submit" has started this process to wait for its job.
func IsWaiter() bool { return os.Args[0] == waiterName }

// waitAndOffer is the work of the waiter.
func (w *waiter) waitAndOffer(cmd *cobra.Command, flags *claimFlags, command job.Command) error {
	syscall.CloseOnExec(detachedDescriptor)
	runtime.GOMAXPROCS(1) // further processors would only add threads
	cmdutil.FavorMemory()
	ctx, giveUp := context.WithCancelCause(context.WithoutCancel(cmd.Context()))
	defer giveUp(nil)
	w.giveUp = giveUp
	w.watchForEnd()
	s, err := connectHere(ctx, cmd, flags)
	if err != nil {
		return startFailure(ctx, err)
	}
	defer s.Close()
	w.session = s
	spec, err := newSpec(ctx, s, flags, command)
	if err != nil {
		return startFailure(ctx, s.ExplainError(err))
	}
	fleet, err := w.newFleet(ctx, flags, &spec)
	if err != nil {
		return startFailure(ctx, s.ExplainError(err))
	}
	if err := w.beginLog(fleet.Order.Dir, spec.Details.Host); err != nil {
		return err
	}
	go fleet.Recheck(ctx)
	spec.Fleet, spec.Outer = fleet, nil
	spec.Details.PID = int64(os.Getpid())
	events := lifecycle.Events{Entered: w.entered, Waiting: w.waiting, Warn: w.say, Ended: func(_ job.Result, err error) { w.ended(ctx, err) }}
	_, err = lifecycle.Run(ctx, s.Client, spec, thisMachine(flags.dir, nil), events)
	if err == nil || w.submitted(ctx) {
		return nil
	}
	return startFailure(ctx, (&reporter{session: s, flags: flags}).explain(ctx, err))
}

// submitted reports whether the user has been told of the job.
func (w *waiter) submitted(ctx context.Context) bool {
	return w.detached.Load() && !errors.Is(context.Cause(ctx), errUnprinted)
}

// beginLog creates the log, and writes what one needs to submit the job again.
func (w *waiter) beginLog(dir []byte, host string) error {
	_, err := os.Lstat(string(w.log))
	w.ownsLog = errors.Is(err, fs.ErrNotExist)
	if err := w.log.Create(w.logPattern == ""); err != nil {
		return err
	}
	line := "cd " + render.ShellQuote(string(dir)) + " && treenode"
	for _, arg := range os.Args[1:] {
		line += " " + render.ShellQuote(arg)
	}
	if err := w.log.Printf("job %s is submitted on %s: %s", w.ID, host, line); err != nil {
		w.removeLog()
		return fmt.Errorf("the job is not submitted, because its log cannot be written: %w", err)
	}
	return nil
}

// removeLog removes the log of a job that was not submitted, unless another job may use it.
func (w *waiter) removeLog() bool {
	unique := w.logPattern == "" || strings.Contains(w.logPattern, idPattern)
	return w.ownsLog && unique && os.Remove(string(w.log)) == nil
}

// ended completes the log of a job that has not started.
func (w *waiter) ended(ctx context.Context, err error) {
	text := fmt.Sprintf("job %s never started: %s", w.ID, lifecycle.ErrorText(startFailure(ctx, err)))
	switch {
	case err == nil, !w.submitted(ctx) && w.removeLog():
	case !errors.Is(err, lifecycle.ErrMayHaveStarted):
		_ = w.log.Printf("%s", text) // the record or the exit code has it too
	case w.log.Size() == w.offeredSize: // otherwise it has started, and the log is its machine's
		w.say(fmt.Sprintf("job %s is given up: %v", w.ID, err))
	}
}

// watchForEnd gives the job up after a signal, or if "treenode submit" ends before the job is in the queue.
func (w *waiter) watchForEnd() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the output may have lost its reader
	go func() {
		<-signals
		w.giveUp(errSignaled)
	}()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // any end counts
		if !w.detached.Load() {
			w.giveUp(errInterrupted)
		}
	}()
}

// chooseID gives the job an ID that no record has, and the log that goes with it.
func (w *waiter) chooseID(ctx context.Context, spec *lifecycle.Spec, dir string) (err error) {
	for {
		w.ID = spec.ID
		w.Log = strings.ReplaceAll(cmp.Or(w.logPattern, defaultLogPattern), idPattern, spec.ID)
		spec.Log = w.Log
		if !filepath.IsAbs(w.Log) {
			spec.Log = strings.TrimSuffix(dir, "/") + "/" + w.Log // filepath.Join would take ".." out of a symbolic link
		}
		w.log = submit.Log(spec.Log)
		spec.Recorded, err = lifecycle.CheckRecord(ctx, w.session.Client, *spec)
		if !errors.Is(err, lifecycle.ErrIDTaken) {
			return err
		}
		spec.ID = jobid.New()
	}
}

// newFleet finds the job's machines, and tells the user of problems.
func (w *waiter) newFleet(ctx context.Context, flags *claimFlags, spec *lifecycle.Spec) (*submit.Fleet, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	if err := w.chooseID(ctx, spec, dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Dir(w.Log)); err != nil {
		return nil, cmdutil.Usagef("--log: %w", err)
	}
	env := submit.Portable(spec.Env)
	if _, set := os.LookupEnv(unbufferedVariable); !set { // or a job that is stopped loses what Python has printed
		env = append(env, unbufferedVariable+"=1")
	}
	umask := syscall.Umask(0)
	syscall.Umask(umask)
	owner := wire.FindClaim{Project: spec.Request.Project, User: spec.Request.User, Type: spec.Request.Type}
	fleet := &submit.Fleet{
		Client: w.session.Client, RunFlags: connectionFlags(w.session.Cmd, flags.dir), Offering: w.offering, Recorded: spec.Recorded,
		Order: submit.Order{
			ID: spec.ID, Owner: owner, Lease: spec.Lease, For: spec.For, Grace: spec.Grace, Naming: spec.Naming, Command: spec.Details.Command,
			Args: submit.Convert[[]byte](spec.Args), Env: submit.Convert[[]byte](env), Dir: []byte(dir), Log: []byte(spec.Log), Umask: umask,
		},
	}
	fleet.Self, err = identify(ctx, w.session, flags)
	if err != nil {
		return nil, err
	}
	var killing []string
	w.Machines, killing, err = fleet.Survey(ctx, spec.Request.Question)
	if err != nil {
		return nil, err
	}
	w.LeftOut = fleet.LeftOut()
	w.wants = "its resources"
	if gpus := spec.Request.Question.GPUs; gpus != nil && gpus.Count > 0 {
		w.wants = render.Count(gpus.Count, "GPU")
	}
	for _, line := range w.LeftOut {
		w.say(line)
	}
	w.warnOfRisks(*spec, fleet.Self, killing)
	return fleet, nil
}

// warnOfRisks warns of what may end the job later.
func (w *waiter) warnOfRisks(spec lifecycle.Spec, self submit.Identity, killing []string) {
	const remedy = "Ask an administrator to set KillUserProcesses=no in /etc/systemd/logind.conf"
	if self.KillsProcesses {
		w.say("warning: this machine has KillUserProcesses=yes, so the job ends when you log out, unless it has started on another. " + remedy)
	}
	if len(killing) > 0 {
		w.say("warning: a job that starts on " + anyOf(killing) + " ends with its login, because of KillUserProcesses=yes. " + remedy)
	}
	if len(spec.Outer) > 0 {
		w.say("warning: this command runs inside a job, so the new job ends with that one, unless it has started on another machine")
	}
	if _, err := exec.LookPath(spec.Args[0]); err != nil && !errors.Is(err, exec.ErrDot) {
		w.say("warning: this machine cannot run the command, so the job will fail unless its own machine can")
	}
	for _, line := range daemonWarning(spec.Args) {
		w.say(line)
	}
}

// connectionFlags returns the flags with which "treenode run" on this machine acts as cmd does.
func connectionFlags(cmd *cobra.Command, runDir string) []string {
	args := []string{"--run-dir=" + runDir}
	cmd.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if f.Changed && f.Name != "output" {
			args = append(args, "--"+f.Name+"="+value)
		}
	})
	return args
}

// anyOf joins names, as in "a, b or c".
func anyOf(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// say tells the user something.
func (w *waiter) say(text string) {
	if w.detached.Load() {
		_ = w.log.Printf("%s", text) // there is nowhere else to report to
	} else {
		warn(w.session, "%s", text)
	}
}

func (w *waiter) entered(s lifecycle.State) {
	if s == lifecycle.Offering {
		w.detach()
	}
}

// waiting logs why the job waits, whenever that changes. Its place changes too often for that.
func (w *waiter) waiting(_ context.Context, _ wire.Question, status wire.Waiting) {
	if status.Cause != client.WaitingForCluster {
		w.detach()
	}
	if reason := status.Cause + status.Reason; reason != w.reason {
		w.reason = reason
		w.say(search.WaitingText(status))
	}
}

func (w *waiter) offering(machine string) {
	_ = w.log.Create(false) // the user may have removed it; the machine declines the job if this fails
	w.say("starting on " + machine)
	w.offeredSize = w.log.Size()
}

// detach prints the submission, and lets "treenode submit" return. It does so once.
func (w *waiter) detach() {
	if w.detached.Swap(true) {
		return
	}
	waits := fmt.Sprintf("job %s waits for %s on %s", w.ID, w.wants, anyOf(w.Machines))
	w.say(waits)
	for _, line := range w.LeftOut {
		w.say(line)
	}
	err := w.session.Show(w.submission, func(out io.Writer) error {
		text := waits + ". Its output goes to " + w.Log
		if w.quiet {
			text = w.ID
		}
		_, err := fmt.Fprintln(out, text)
		return err
	})
	if err == nil {
		err = closeOutput()
	}
	if err != nil {
		w.giveUp(fmt.Errorf("%w: %w", errUnprinted, err))
		return
	}
	parent := os.NewFile(detachedDescriptor, "detached")
	if _, err := parent.Write([]byte{0}); err != nil {
		w.giveUp(errInterrupted)
	}
	_ = parent.Close()
	debug.FreeOSMemory()
	job.LimitThreads(maxWaiterThreads, nil)
}

// closeOutput replaces standard output and error by /dev/null, so that their readers see their end.
func closeOutput() error {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	fd := int(null.Fd())
	return errors.Join(unix.Dup2(fd, syscall.Stdout), unix.Dup2(fd, syscall.Stderr), null.Close())
}
