package dispatch

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
)

// This file is the side of the machine on which a job starts.

// AcceptFlag is the hidden flag of "treenode submit" that selects this side.
const AcceptFlag = "accept"

// The descriptors on which "treenode run --submitted" gets its order and replies.
const orderDescriptor, replyDescriptor = 3, 4

// reapInterval is how often Reap looks at its child.
const reapInterval = time.Second

// Accept serves one connection of a Fleet. For an attached job, it returns only when the job has ended. The flags are for
// "treenode run". It returns an error, and sends no reply, if it does not know whether the job has started.
func Accept(ctx context.Context, processes Processes, identify func() Identity, flags []string, in io.Reader, out io.Writer) error {
	messages := newScanner(in)
	for {
		self := identify()
		if err := send(out, self); err != nil {
			return err
		}
		if err := acceptRequest(ctx, processes, flags, messages, out); err != nil || !self.Reusable || !awaitAgain(messages) {
			return err
		}
	}
}

// acceptRequest serves the rest of one exchange.
func acceptRequest(ctx context.Context, processes Processes, flags []string, messages *bufio.Scanner, out io.Writer) error {
	req, err := receive[request](messages)
	if err != nil {
		return err
	}
	lacking := req.checkFiles()
	if lacking.LacksCopy && req.Delivers {
		return receiveCopy(&req, messages, out)
	}
	if lacking != (reply{}) {
		return send(out, lacking)
	}
	if r := checkImage(ctx, req.Needs); r.Lacks != "" || req.Start == nil {
		r.Report = req.inspect(ctx)
		return send(out, r)
	}
	if req.Start.Streams != nil {
		return relayJob(req.Start, flags, messages, out)
	}
	refusal, err := processes.Run(ctx, req.Start, flags, os.Environ())
	if err != nil {
		return err
	}
	return send(out, reply{Declined: refusal})
}

// checkFiles returns a reply that names a directory or a program that this machine lacks, or an empty reply if it lacks
// nothing. If a file operation stalls, it prints a warning, which the submitting machine quotes if no reply comes in time.
func (req *request) checkFiles() reply {
	for _, probe := range Convert[string](req.Probes) {
		done := stall.Watch(filepath.Dir(probe), os.Stderr)
		seen := sees(probe)
		done()
		if seen {
			continue
		}
		if denied := req.Access.checkProbe(probe); denied != "" {
			return reply{Unusable: denied}
		}
		return reply{Unshared: filepath.Dir(probe)}
	}
	r := req.checkCopy()
	if r.CopyError != "" {
		r.Unusable = req.Access.checkOwner(filepath.Dir(req.Copy.Path()), req.Copy.Path())
	} else if r.LacksMarks == "" {
		r.Unusable = req.Access.checkLog(req.Copy != nil)
	}
	if r != (reply{}) || req.Needs == nil {
		return r
	}
	defer stall.Watch("the job's program", os.Stderr)()
	return reply{Lacks: req.Needs.Lacking(), Unusable: req.Imports.check()}
}

// sees reports whether a file exists. NFS remembers a directory that has been replaced until its parent is opened.
func sees(path string) bool {
	for i := range len(path) {
		if path[i] != '/' {
			continue
		}
		if exists(path) {
			return true
		}
		if dir, err := os.Open(path[:i+1]); err == nil {
			_ = dir.Close() // nothing was written
		}
	}
	return exists(path)
}

// Executable returns a path with which this process and its children can run this very program. Its file may have
// been replaced, by an earlier release or by another user.
func Executable() string { return "/proc/" + strconv.Itoa(os.Getpid()) + "/exe" }

// launch starts "treenode run" with the given flags and environment for an order, and returns its reply. The job does
// not depend on this process. After an error it may still start.
func launch(ctx context.Context, o *Start, flags, env []string) (reply, error) {
	if cause := context.Cause(ctx); cause != nil {
		return declined(cause), nil
	}
	done := stall.Watch(string(o.Log), os.Stderr)
	log, err := os.OpenFile(string(o.Log), os.O_WRONLY|os.O_APPEND, 0)
	done()
	if err != nil {
		return declined(err), nil
	}
	if cause := context.Cause(ctx); cause != nil { // opening the log may have outlasted the offer
		_ = log.Close() // nothing was written
		return declined(cause), nil
	}
	run := runCommand(o, flags, env)
	run.Stdout, run.Stderr = log, log
	Detach(ctx, run)
	orders, replies, err := startRun(run)
	_ = log.Close() // nothing was written
	if err != nil {
		return declined(err), nil
	}
	go Reap(run.Process)
	closePipes := func() { _, _ = orders.Close(), replies.Close() }
	defer closePipes()
	defer context.AfterFunc(ctx, closePipes)()
	return instruct(o, orders, replies)
}

func declined(err error) reply { return reply{Declined: &lifecycle.Declined{Reason: err.Error()}} }

// instruct gives "treenode run" its order, and returns its reply.
func instruct(o *Start, orders io.Writer, replies io.Reader) (reply, error) {
	_ = send(orders, *o) // a job that does not read its order gives the reason in its reply
	r, err := receive[reply](newScanner(replies))
	if err != nil {
		return r, errors.New("\"treenode run\" has not responded")
	}
	return r, nil
}

// runCommand returns the "treenode run" for an order, without its standard streams.
func runCommand(o *Start, flags, env []string) *exec.Cmd {
	args := slices.Concat([]string{"treenode", "run"}, flags, []string{"--" + process.SubmittedFlag, "--", o.ID})
	env = append(slices.Clip(env), "GOMAXPROCS=1") // fewer threads start; the command has the order's variables
	dir := string(o.Dir)
	if o.Copy != nil { // the machine may lack the project
		dir = o.Copy.Path()
	}
	return &exec.Cmd{Path: Executable(), Args: args, Dir: dir, Env: env}
}

// startRun starts the result of runCommand, and returns the pipes to and from it.
func startRun(run *exec.Cmd) (orders, replies *os.File, _ error) {
	theirOrders, orders, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer theirOrders.Close() //nolint:errcheck // nothing was written
	replies, theirReplies, err := os.Pipe()
	if err != nil {
		return nil, nil, errors.Join(err, orders.Close())
	}
	defer theirReplies.Close() //nolint:errcheck // nothing was written
	run.ExtraFiles = []*os.File{theirOrders, theirReplies}
	if err := process.WithTimerSlack(run.Start); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("cannot start in %s: %w", run.Dir, err), orders.Close(), replies.Close())
	}
	return orders, replies, nil
}

// Reap waits for a child whose exit code does not matter. Unlike Process.Wait, it occupies no thread.
func Reap(child *os.Process) {
	pid := child.Pid
	_ = child.Release() // it cannot fail on Unix
	for {
		time.Sleep(reapInterval)
		if reaped, err := syscall.Wait4(pid, nil, syscall.WNOHANG, nil); reaped != 0 && !errors.Is(err, syscall.EINTR) {
			return
		}
	}
}

// ReceiveStart returns the order of "treenode run --submitted", and the function with which to reply once: with nil
// if the job has taken its claim over, or else with the reason why it never will.
func ReceiveStart() (Start, func(*lifecycle.Declined), error) {
	syscall.CloseOnExec(orderDescriptor)
	syscall.CloseOnExec(replyDescriptor)
	in, out := os.NewFile(orderDescriptor, "order"), os.NewFile(replyDescriptor, "reply")
	respond := func(declined *lifecycle.Declined) {
		_ = send(out, reply{Declined: declined}) // without a reply, the waiter asks the store
		_ = out.Close()
	}
	o, err := receive[Start](newScanner(in))
	if err == nil && len(o.Args) == 0 {
		err = errInvalidMessage
	}
	if o.Streams == nil {
		_ = in.Close() // it was only read
		return o, respond, err
	}
	gone := make(chan struct{})
	o.CallerGone = gone
	go func() {
		defer close(gone)
		_, _ = io.Copy(io.Discard, in) // the relay sends nothing more, and keeps the pipe open
	}()
	return o, respond, err
}
