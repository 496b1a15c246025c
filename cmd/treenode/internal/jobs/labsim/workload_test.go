package labsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
)

// A workload has jobs that may start several times, and checks them in place of the observer.
type workload interface {
	// step is called at each step of the waiter, and may kill it.
	step()
	// accept is login.Run.
	accept(context.Context, *machine, *dispatch.Start) (*lifecycle.Declined, error)
}

// acceptPart is "treenode run --submitted" for a job of a workload, and returns its reply. It calls sent before it waits
// for the reply, and exited when the program exits by itself.
func (p *program) acceptPart(ctx context.Context, start *dispatch.Start, command lifecycle.Processes, sent, exited func()) (declined *lifecycle.Declined, err error) {
	l := p.job.lab
	o := lifecycle.AcceptOptions{Job: start.Job, Offer: start.Offer, Env: dispatch.Convert[string](start.Env), Args: p.spec().Args, Details: p.spec().Details}
	replies := make(chan *lifecycle.Declined, 2) // only the first reply counts
	events := lifecycle.Events{Entered: func(state lifecycle.State) {
		if state == lifecycle.Running {
			replies <- nil
		}
	}}
	context.AfterFunc(l.ctx, func() { p.cancel(nil) })
	l.tasks.Go(func() {
		_, err := lifecycle.Accept(p.ctx, p.client, o, lifecycle.Machine{Dir: p, Driver: p, Processes: command, Clock: p.machine}, events)
		p.unlessKilled(func() {
			p.close()
			declined, _ := errors.AsType[*lifecycle.Declined](err)
			replies <- cmp.Or(declined, &lifecycle.Declined{Reason: fmt.Sprint(err)})
			exited()
		})
	})
	sent()
	l.unlocked(func() {
		select {
		case declined = <-replies:
		case <-ctx.Done():
			err = errBroken
		}
	})
	return declined, err
}

// killPrograms ends the programs of a workload, which powerOff does not know.
func (m *machine) killPrograms() {
	for _, p := range m.programs {
		p.sockets.dropUndelivered()
		p.killed = true
		p.close()
	}
}
