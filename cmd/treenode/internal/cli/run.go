package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/draw"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
)

// Exit codes of "treenode run" itself; all others are the command's. Those of a command that
// can't be started are job's.
const (
	exitNoRoom  = 122
	exitLost    = 123
	exitTimeOut = 124 // as that of timeout
	exitRun     = 125 // anything else
)

// defaultGrace is the time between SIGTERM and SIGKILL.
const defaultGrace = 10 * time.Second

// commandEnded is the end of the command, with its exit code. There is nothing to say about it.
type commandEnded struct{ code int }

func (e *commandEnded) Error() string { return fmt.Sprintf("the command ended with %d", e.code) }

func newRun() *cobra.Command {
	var o claimFlags
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARGUMENT]...",
		Short: "Wait for GPUs, run a command with them, and release them",
		Long: claimHelp + "\n\n" +
			"Exit codes: that of the command, or 128 and the number of the signal that ended it; 122 no room in time,\n" +
			"123 the claim was lost, 124 --for was over, 125 anything else, 126 the command can't be run, 127 there is\n" +
			"no such command.",
		Example: runExamples,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := connect(cmd)
			if err != nil {
				return err
			}
			defer s.Close()
			return s.run(o, args)
		},
	}
	o.add(cmd)
	cmd.Flags().SetInterspersed(false) // what follows the command is the command's
	return clientFlags(cmd)
}

// endOfRun gives errors of "treenode run" exit codes that a command rarely has.
func endOfRun(cmd *cobra.Command, err error) error {
	if err == nil || cmd == nil || cmd.CommandPath() != "treenode run" {
		return err
	}
	var coded *codeError
	if errors.As(err, &coded) && coded.code >= exitNoRoom {
		return err
	}
	return &codeError{exitRun, err}
}

// say tells on the error output what happens; the other one is the command's.
func (s *session) say(format string, args ...any) {
	fmt.Fprintln(s.cmd.ErrOrStderr(), "treenode:", draw.Printable(fmt.Sprintf(format, args...)))
}

// run claims, runs the command, and releases.
func (s *session) run(o claimFlags, args []string) error {
	signals := relay(s.cmd.Context())
	defer signals.close()
	claim, err := s.acquire(signals.waiting, o)
	if err != nil {
		return signals.or(err)
	}
	defer claim.Release()

	in, _ := s.cmd.InOrStdin().(*os.File)
	out, outEnd, err := fileFor(s.cmd.OutOrStdout())
	if err != nil {
		return err
	}
	defer outEnd()
	errs, own := out, s.cmd.ErrOrStderr()
	if own != s.cmd.OutOrStdout() {
		var errsEnd func()
		if errs, errsEnd, err = fileFor(own); err != nil {
			return err
		}
		defer errsEnd()
	}
	s.cmd.SetErr(errs) // one way for what both say
	defer s.cmd.SetErr(own)
	j, err := job.Start(args, claim.Env(), in, out, errs)
	var not *job.StartError
	if errors.As(err, &not) {
		return &codeError{not.Code, err}
	} else if err != nil {
		return err
	}
	signals.to(j)
	claim.Started()
	return s.watchOver(j, claim)
}

// watchOver returns when the command has ended, by itself or not.
func (s *session) watchOver(j *job.Job, claim *jobClaim) error {
	select {
	case <-j.Done():
	case <-claim.Lost():
		select {
		case <-j.Done(): // both at once: it has ended by itself
		default:
			s.say("stopping the command: %s", claim.LostReason())
			j.Stop(claim.LostGrace())
			return &codeError{exitLost, errors.New("the claim was lost, and the command was stopped")}
		}
	case <-claim.Expired():
		s.say("stopping the command: %s", claim.ExpiredReason())
		j.Stop(defaultGrace)
		return &codeError{exitTimeOut, errors.New("the command was stopped when its time was over")}
	}
	if j.Code() == 0 {
		return nil
	}
	return &commandEnded{j.Code()}
}

// fileFor is a file for the command's output, and what ends it.
func fileFor(w io.Writer) (*os.File, func(), error) {
	if f, ok := beneath(w).(*os.File); ok {
		return f, func() {}, nil
	}
	r, f, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(w, r) // of a program that runs this one in itself
	}()
	return f, func() {
		_ = f.Close()
		<-copied
		_ = r.Close()
	}, nil
}
