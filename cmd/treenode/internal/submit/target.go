package submit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
)

// This file is the side of the machine on which a job starts.

// The hidden flags of "treenode submit" and "treenode run" that select this side.
const (
	AcceptFlag    = "accept"
	SubmittedFlag = "submitted"
)

// The descriptors on which "treenode run --submitted" gets its order and replies.
const orderDescriptor, replyDescriptor = 3, 4

// Accept serves one connection of a waiter. It returns an error, and sends no reply, if it does not know whether
// the job has started.
func Accept(ctx context.Context, self Identity, in io.Reader, out io.Writer) error {
	if err := send(out, self); err != nil {
		return err
	}
	req, err := receive[request](newScanner(in))
	if err != nil {
		return err
	}
	for _, probe := range Convert[string](req.Probes) {
		if _, err := os.Lstat(probe); err != nil {
			return send(out, reply{Unshared: filepath.Dir(probe)})
		}
	}
	if req.Order == nil {
		return send(out, reply{})
	}
	r, err := launch(ctx, *req.Order, nil)
	if err != nil {
		return err
	}
	return send(out, r)
}

// launch starts "treenode run" with the given flags for an order, and returns its reply. The job does not depend on
// this process. After an error it may still start.
func launch(ctx context.Context, o Order, flags []string) (reply, error) {
	if cause := context.Cause(ctx); cause != nil {
		return reply{Declined: &lifecycle.Declined{Reason: cause.Error()}}, nil //nolint:nilerr // the reply has it
	}
	orders, replies, err := startRun(o, flags)
	if err != nil {
		return reply{Declined: &lifecycle.Declined{Reason: err.Error()}}, nil //nolint:nilerr // the reply has it
	}
	closePipes := func() { _, _ = orders.Close(), replies.Close() }
	defer closePipes()
	defer context.AfterFunc(ctx, closePipes)()
	_ = send(orders, o) // a job that does not read it replies why
	r, err := receive[reply](newScanner(replies))
	if err != nil {
		return r, errors.New("\"treenode run\" has not responded")
	}
	return r, nil
}

// startRun starts the process of launch, and returns the pipes to and from it.
func startRun(o Order, flags []string) (orders, replies *os.File, _ error) {
	program, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	log, err := os.OpenFile(string(o.Log), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return nil, nil, err
	}
	defer log.Close() //nolint:errcheck // nothing was written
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
	run := &exec.Cmd{
		Path: program, Args: slices.Concat([]string{"treenode", "run"}, flags, []string{"--" + SubmittedFlag, "--", o.ID}),
		Dir: string(o.Dir), Stdout: log, Stderr: log, ExtraFiles: []*os.File{theirOrders, theirReplies},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := run.Start(); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("cannot start in %s: %w", o.Dir, err), orders.Close(), replies.Close())
	}
	go func() { _ = run.Wait() }() // its reply and its log tell the outcome
	return orders, replies, nil
}

// ReceiveOrder returns the order of "treenode run --submitted", and the function with which to reply once: with nil
// if the job has taken its claim over, or else with the reason why it never will.
func ReceiveOrder() (Order, func(*lifecycle.Declined), error) {
	syscall.CloseOnExec(replyDescriptor)
	in, out := os.NewFile(orderDescriptor, "order"), os.NewFile(replyDescriptor, "reply")
	defer in.Close() //nolint:errcheck // it was only read
	respond := func(declined *lifecycle.Declined) {
		_ = send(out, reply{Declined: declined}) // without it, the waiter asks the store
		_ = out.Close()
	}
	o, err := receive[Order](newScanner(in))
	if err == nil && len(o.Args) == 0 {
		err = errInvalidMessage
	}
	return o, respond, err
}
