package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/waiter"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file makes the order of a new job, and gives it to the user's waiter.

const (
	// idPattern stands for the job's ID in --log.
	idPattern          = "%j"
	defaultLogPattern  = "treenode-%j.log"
	unbufferedVariable = "PYTHONUNBUFFERED"
)

// submission is the output of "treenode submit".
type submission struct {
	ID  string `json:"id"`
	Log string `json:"log"`
	// Machines are those that are eligible, and LeftOut says why others are not.
	Machines []string `json:"machines"`
	LeftOut  []string `json:"left_out,omitempty"`
}

// submitter is one run of "treenode submit".
type submitter struct {
	submission

	logPattern string // --log
	quiet      bool
}

func (w *submitter) submit(cmd *cobra.Command, flags *claimFlags, command job.Command) error {
	ctx := cmd.Context()
	s, err := connectHere(ctx, cmd, flags)
	if err != nil {
		return err
	}
	defer s.Close()
	order, err := w.newOrder(ctx, s, flags, command)
	if err != nil {
		return s.ExplainError(err)
	}
	request := &waiter.Submission{Order: *order, Header: header(order)}
	// This process creates the log, so that it gets the caller's umask and group.
	log := string(order.Job.Log)
	_, err = os.Lstat(log)
	request.RemoveLog = errors.Is(err, fs.ErrNotExist) && (w.logPattern == "" || strings.Contains(w.logPattern, idPattern))
	if err := submit.Log(log).Create(w.logPattern == ""); err != nil {
		return err
	}
	for _, line := range daemonWarning(command.Args) {
		warn(s, "%s", line)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the output may have lost its reader
	err = waiter.Submit(ctx, request, func(text string) { warn(s, "%s", text) }, func(a waiter.Accepted) error { return w.show(s, order, a) })
	if err == nil {
		return nil
	}
	if errors.Is(err, waiter.ErrUnstable) && order.Recorded { // a later waiter may find the order
		_, cancelErr := s.CancelJobs(ctx, wire.JobSelection{Jobs: []string{w.ID}})
		err = errors.Join(err, cancelErr)
	}
	if request.RemoveLog {
		_ = os.Remove(log) // the waiter may have done so
	}
	return (&reporter{session: s, flags: flags}).explain(ctx, err)
}

// header returns the first line of a log, which has what one needs to submit the job again.
func header(o *waiter.Order) []byte {
	line := fmt.Appendf(nil, "job %s is submitted on %s: cd %s && treenode", o.Job.ID, o.Details.Host, render.ShellQuote(string(o.Job.Dir)))
	for _, arg := range os.Args[1:] {
		line = append(line, " "+render.ShellQuote(arg)...)
	}
	return line
}

func (w *submitter) show(s *session.Session, o *waiter.Order, a waiter.Accepted) error {
	w.Machines, w.LeftOut = a.Machines, a.LeftOut
	err := s.Show(w.submission, func(out io.Writer) error {
		text := o.Waits(a.Machines) + ". Its output goes to " + w.Log
		if w.quiet {
			text = w.ID
		}
		_, err := fmt.Fprintln(out, text)
		return err
	})
	if err != nil {
		return fmt.Errorf("the job is canceled, because its ID could not be printed: %w", err)
	}
	return nil
}

// newOrder returns the order of the job that the flags and this process's state describe.
func (w *submitter) newOrder(ctx context.Context, s *session.Session, flags *claimFlags, command job.Command) (*waiter.Order, error) {
	spec, err := newSpec(ctx, s, flags, command)
	if err != nil {
		return nil, err
	}
	dir, err := syscall.Getwd() // without links, which may be changed while the job waits
	if err != nil {
		return nil, fmt.Errorf("cannot find the working directory: %w", err)
	}
	o := &waiter.Order{Details: spec.Details, Wait: spec.Wait, FixedToken: spec.FixedToken, Area: submit.AreaOf(dir)}
	o.Self, err = identify(ctx, s, flags)
	if err != nil {
		return nil, err
	}
	o.Details.PID = 0 // no process is this job's alone
	if o.Self.Host != "" {
		if p, err := s.Provider(ctx, o.Self.Host); err == nil { // otherwise the host name will do
			o.Details.Host = p.Name // by which "treenode drain" finds the job
		}
	}
	if err := w.chooseID(ctx, s, &spec, dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Dir(w.Log)); err != nil {
		return nil, cmdutil.Usagef("--log: %w", err)
	}
	o.Connection, err = waiter.ConnectionOf(s, flags.dir)
	if err != nil {
		return nil, err
	}
	env := jobEnvironment(spec.Env, dir)
	umask := syscall.Umask(0)
	syscall.Umask(umask)
	o.Request, o.Recorded = spec.Request, spec.Recorded
	o.Request.Question.Below = spec.Below
	o.Job = submit.Order{
		ID: spec.ID, Owner: wire.FindClaim{Project: spec.Request.Project, User: spec.Request.User, Type: spec.Request.Type},
		Lease: spec.Lease, For: spec.For, Grace: spec.Grace, Naming: spec.Naming, Command: spec.Details.Command,
		Args: submit.Convert[[]byte](spec.Args), Env: submit.Convert[[]byte](env), Dir: []byte(dir), Log: []byte(spec.Log), Umask: umask,
		Limits: submit.SoftLimits(ctx), Needs: submit.NeedsOf(spec.Args[0], dir, env),
	}
	o.Scripts = waiter.ScriptsOf(&o.Job)
	return o, nil
}

// jobEnvironment returns the environment of a job that is submitted in dir.
func jobEnvironment(env []string, dir string) []string {
	env = slices.DeleteFunc(submit.Portable(env), func(setting string) bool { return strings.HasPrefix(setting, "PWD=") })
	if _, set := os.LookupEnv(unbufferedVariable); !set { // or a job that is stopped loses what Python has printed
		env = append(env, unbufferedVariable+"=1")
	}
	return append(env, "PWD="+dir)
}

// chooseID gives the job an ID that no record has, and the log that goes with it.
func (w *submitter) chooseID(ctx context.Context, s *session.Session, spec *lifecycle.Spec, dir string) (err error) {
	for {
		w.ID = spec.ID
		w.Log = strings.ReplaceAll(cmp.Or(w.logPattern, defaultLogPattern), idPattern, spec.ID)
		spec.Log = submit.Join(dir, w.Log)
		spec.Recorded, err = lifecycle.CheckRecord(ctx, s.Client, *spec)
		if !errors.Is(err, lifecycle.ErrIDTaken) {
			return err
		}
		spec.ID = jobid.New()
	}
}
