package waiter

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/internal/sleep"
)

// This file has the functions with which commands call the waiter.

const (
	// unitTimeout is how long systemd gets to start the waiter, before a command does so itself.
	unitTimeout = 20 * time.Second
	// startTimeout limits all attempts to start the waiter. reviveTimeout is the limit for a command that works without a waiter.
	startTimeout  = time.Minute
	reviveTimeout = 5 * time.Second
	// The pause between two attempts doubles from minStartPause up to maxStartPause.
	minStartPause = 10 * time.Millisecond
	maxStartPause = time.Second / 2
	// maxCalls limits the waiters that may die during one submission.
	maxCalls = 10
	// maxReportBytes limits the message of a waiter that cannot start.
	maxReportBytes = 4096
)

// ErrUnstable means that one waiter after the other has stopped during a submission. The job may be stored.
var ErrUnstable = errors.New("the job is not submitted, because your waiter has stopped again and again")

// ErrTooLarge means that a submission does not fit into one call.
var ErrTooLarge = fmt.Errorf("the jobs' commands have more than %d MiB in all; submit fewer at once", maxCallBytes>>20)

// Submit gives jobs to the waiter, which it starts if necessary. It calls say with each message for the user, and calls
// accept once the jobs are stored. The jobs are canceled if accept fails, or if this process ends before accept has
// returned.
func Submit(ctx context.Context, s *Submission, say func(string), accept func(Accepted) error) error {
	done := stall.Watch(os.Getenv("HOME"), os.Stderr)
	d, err := openDir()
	done()
	if err != nil {
		return err
	}
	if dispatch.Linger(ctx) {
		say(lingerText("this machine"))
	}
	s.Allowance = ownAllowance()
	return s.Send(ctx, d.reach, say, accept)
}

// Send is Submit with a function that connects to the waiter.
func (s *Submission) Send(ctx context.Context, reach func(context.Context) (net.Conn, error), say func(string), accept func(Accepted) error) error {
	s.Repeated = false
	for _, o := range s.Orders {
		o.Format = o.formatFrom(orderFormat)
		s.Orders[0].Format = max(s.Orders[0].Format, o.Format) // a waiter checks only the first order
	}
	for range maxCalls {
		request, err := json.Marshal(call{Program: programPath(), Submission: s})
		if err != nil {
			return err
		}
		if len(request) > maxCallBytes {
			return ErrTooLarge
		}
		conn, err := reach(ctx)
		if err != nil {
			return err
		}
		if over, err := converse(ctx, conn, request, s, say, accept); over {
			return err
		}
	}
	return ErrUnstable
}

func lingerText(where string) string {
	return "your jobs on " + where + " now outlive your logins: treenode has run \"loginctl enable-linger\" for you"
}

// converse makes one call, and reports false if the waiter has stopped before its result.
func converse(ctx context.Context, conn net.Conn, request []byte, s *Submission, say func(string), accept func(Accepted) error) (over bool, _ error) {
	defer conn.Close() //nolint:errcheck // the waiter has all that was sent, or nothing
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, err := conn.Write(request)
	for notices := json.NewDecoder(conn); err == nil; {
		var n notice
		if notices.Decode(&n) != nil {
			break
		}
		s.Repeated = true // the next call must say that a waiter has begun to admit the jobs
		switch {
		case n.Failure != nil:
			return true, n.Failure.err()
		case n.Accepted != nil:
			if err := accept(*n.Accepted); err != nil {
				return true, err
			}
			_, _ = conn.Write([]byte{confirmation}) // if the waiter has died, the next one has the order
			_ = conn.SetReadDeadline(time.Now().Add(longGap))
			_, _ = io.Copy(io.Discard, conn) // see admission.awaitsQueue
			return true, nil
		case n.Say != "":
			say(n.Say)
		}
	}
	return ctx.Err() != nil, context.Cause(ctx)
}

// Revive starts the user's waiter on this machine, if jobs wait and no waiter runs. The error says why the jobs cannot start.
func Revive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reviveTimeout)
	defer cancel()
	done := stall.Watch(os.Getenv("HOME"), os.Stderr)
	inHome, fallback := dirs()
	done()
	for _, d := range []Dir{inHome, fallback} {
		if ids, _ := d.ids(); len(ids) == 0 || !isOwn(os.Lstat(string(d))) { // most users have neither directory
			continue
		}
		if parent := filepath.Dir(string(d)); !d.isPrivate() {
			return fmt.Errorf("your waiter does not start, because others can change its jobs. If nobody has, run: chmod -R go= %s", parent)
		}
		conn, err := d.reach(ctx)
		if err != nil {
			return err
		}
		_ = json.NewEncoder(conn).Encode(call{Program: programPath()}) // the waiter runs, even if this call fails
		_ = conn.Close()
		if err := (store{d, OSDisk{}}).checkWritable(); err != nil {
			return fmt.Errorf("no job that waits on this machine can start, because your waiter cannot note the start: %w", err)
		}
	}
	return nil
}

// dial connects to the waiter. It returns nil if none runs.
func (d Dir) dial() *net.UnixConn {
	name, err := os.ReadFile(d.path(lockFile))
	if err != nil || len(name) == 0 {
		return nil
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: string(name)})
	if err != nil {
		return nil
	}
	if !isSameUser(conn) {
		_ = conn.Close() // nothing was sent
		return nil
	}
	return conn
}

// reach connects to the waiter. It starts a waiter repeatedly until it can connect, because a start has no effect while an
// earlier waiter is exiting.
func (d Dir) reach(ctx context.Context) (net.Conn, error) {
	if conn := d.dial(); conn != nil {
		return conn, nil
	}
	if err := d.checkLocks(); err != nil {
		return nil, fmt.Errorf("cannot start your waiter: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	inHome, _ := dirs()
	useUnit := d == inHome && dispatch.HasUnit() && dispatch.Lingers()
	for began, pause := time.Now(), minStartPause; ; pause = min(2*pause, maxStartPause) {
		if useUnit {
			// If systemd can create scopes, it is fully up, so a later attempt to start the unit would fail too.
			failed := dispatch.StartUnit(ctx) != nil && dispatch.HasScopes(ctx) && dispatch.StartUnit(ctx) != nil
			useUnit = !failed && time.Since(began) < unitTimeout
		} else if err := d.spawn(ctx); err != nil {
			return nil, fmt.Errorf("cannot start your waiter: %w", err)
		}
		if conn := d.dial(); conn != nil {
			return conn, nil
		}
		if !sleep.For(ctx, pause) {
			return nil, fmt.Errorf("your waiter has not started in time, or runs in another container and has locked %s", d.path(lockFile))
		}
	}
}

// spawn starts a waiter without systemd's unit, and returns once the waiter listens or has exited.
func (d Dir) spawn(ctx context.Context) error {
	// The waiter must not keep the caller's pipes or locks open.
	inherited, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	for _, e := range inherited {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
	reports, theirs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer reports.Close() //nolint:errcheck // it was only read
	defer context.AfterFunc(ctx, func() { _ = reports.Close() })()
	cmd := &exec.Cmd{Path: dispatch.Executable(), Args: []string{process.WaiterName, process.WaiterCommand, string(d)}, Dir: "/", Stderr: theirs}
	for _, setting := range dispatch.Portable(os.Environ()) {
		if !strings.HasPrefix(setting, envPrefix) { // each order has its own treenode variables
			cmd.Env = append(cmd.Env, setting)
		}
	}
	dispatch.Detach(ctx, cmd)
	if err := errors.Join(cmd.Start(), theirs.Close()); err != nil {
		return err
	}
	go dispatch.Reap(cmd.Process)
	if report, _ := io.ReadAll(io.LimitReader(reports, maxReportBytes)); len(report) > 0 {
		return cmp.Or(context.Cause(ctx), errors.New(string(bytes.TrimPrefix(bytes.TrimSpace(report), []byte("treenode: ")))))
	}
	return nil
}
