package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/job"
)

// relayed are the signals that the command gets in place of "treenode run".
var relayed = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
	syscall.SIGPIPE, // nobody reads the messages any more, which is no reason to end
}

// signals passes signals on to the command. Before that runs, they end the waiting.
type signals struct {
	waiting context.Context
	end     context.CancelCauseFunc
	got     chan os.Signal
	done    chan struct{}

	mu  sync.Mutex
	job *job.Job
}

// signalled is the cause where a signal ended the waiting.
type signalled struct{ syscall.Signal }

func (e signalled) Error() string { return "ended by signal: " + e.String() }

func relay(ctx context.Context) *signals {
	s := &signals{got: make(chan os.Signal, 16), done: make(chan struct{})}
	s.waiting, s.end = context.WithCancelCause(context.WithoutCancel(ctx))
	signal.Notify(s.got, relayed...)
	go s.run()
	return s
}

func (s *signals) run() {
	for {
		select {
		case got := <-s.got:
			s.pass(got.(syscall.Signal)) //nolint:errcheck,forcetypeassert // there are no others here
		case <-s.done:
			return
		}
	}
}

func (s *signals) pass(got syscall.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch got {
	case syscall.SIGPIPE:
	case syscall.SIGUSR1, syscall.SIGUSR2:
		if s.job != nil {
			s.job.Signal(got)
		}
	default:
		s.end(signalled{got})
		if s.job != nil {
			s.job.Signal(got)
		}
	}
}

// to passes signals to a command from now on, and one that came too late to keep it from
// starting.
func (s *signals) to(j *job.Job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.job = j
	var late signalled
	if errors.As(context.Cause(s.waiting), &late) {
		j.Signal(late.Signal)
	}
}

// or is the error of waiting that came to nothing.
func (s *signals) or(err error) error {
	var by signalled
	if errors.As(context.Cause(s.waiting), &by) {
		return &codeError{job.CodeSignal + int(by.Signal), by}
	}
	return err
}

func (s *signals) close() {
	signal.Stop(s.got)
	close(s.done)
	s.end(nil)
}
