// Command scheduler is the model of a replicated service. It places tasks on the hosts that have the
// most free CPUs. This runs two replicas while their locks are taken away:
//
//	go build ./client/examples/scheduler
//	treenode dev --example gpu-farm --client-faults -- sh -c '
//		tasks() { for i in $(seq 30); do echo task-$i 1; sleep 1; done; }
//		tasks | ./scheduler & tasks | ./scheduler && wait $!'
//
// Each line of the input is a task's name and its number of CPUs. All replicas get the same tasks. A
// task waits until a host that is in service has room. Three rules keep the service correct:
//
//   - Only the elected replica places tasks. It resigns at the end of its input.
//   - Each claim has the term's guard, so a deposed leader places nothing.
//   - A task's UUID follows from its name, so a new leader skips what is placed already. A task whose
//     claim has been released counts as new.
//
// The arguments are endpoints. See login.Connect for their default, the token and the CA.
package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/lock"
	"github.com/treenode/treenode/client/login"
)

const (
	project  = "batch"
	election = "batch-scheduler"
)

type task struct {
	name string
	cpus int64
}

type scheduler struct {
	c       *client.Client
	farm    *client.Mirror
	changed chan struct{} // capacity 1
	tasks   chan task
	current *task // received, but not yet placed; it outlasts a term
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, endpoints []string) error {
	c, err := login.Connect(endpoints)
	if err != nil {
		return err
	}
	defer c.Close()
	s := &scheduler{c: c, changed: make(chan struct{}, 1), tasks: make(chan task)}
	s.farm = client.NewMirrorOf(c, client.MirrorOptions{
		Providers: true, Consumers: true, Project: project,
		OnProvider: func(_, _ *client.Provider) { s.wake() }, // each claim changes a provider too
		OnSync: func(err error) {
			if err != nil {
				log.Print("the scheduler's copy of the providers is out of date: ", err) // claims still verify it
			}
		},
	})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(s.farm.Run(ctx)) }()
	if err := s.farm.Wait(ctx, 0); err != nil {
		return err
	}
	if err := lock.Create(ctx, c, election); err != nil {
		return err
	}
	inputErr := make(chan error, 1)
	go func() {
		inputErr <- s.readTasks()
		close(s.tasks)
	}()
	options := lock.Options{Value: fmt.Sprint("process ", os.Getpid())} // a server would give its address
	if err := lock.Campaign(ctx, c, election, options, s.lead); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return <-inputErr
}

func (s *scheduler) readTasks() error {
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		var t task
		if _, err := fmt.Sscan(input.Text(), &t.name, &t.cpus); err != nil {
			return fmt.Errorf("task %q: %w", input.Text(), err)
		}
		s.tasks <- t
	}
	return input.Err()
}

// lead places tasks until the term or the input ends.
func (s *scheduler) lead(ctx context.Context, term lock.Term) error {
	log.Printf("%s leads, with fence %d", term.Value, term.Fence)
	if err := s.farm.Wait(ctx, term.Index); err != nil { // so that the choices count what earlier leaders have placed
		return err
	}
	for {
		if t := s.current; t != nil {
			if err := s.place(ctx, term, t.name, t.cpus); err != nil {
				return fmt.Errorf("task %s: %w", t.name, err)
			}
			s.current = nil
		}
		select {
		case t, more := <-s.tasks:
			if !more {
				return nil
			}
			s.current = &t
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *scheduler) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// place returns once this replica or another has placed the task.
func (s *scheduler) place(ctx context.Context, term lock.Term, name string, cpus int64) error {
	id := uuid.NewSHA1(uuid.NameSpaceURL, []byte(project+"/"+name)).String()
	for {
		if _, placed := s.farm.Consumer(id); placed {
			return nil
		}
		if host := s.choose(cpus); host != "" {
			result, err := s.claim(ctx, term, id, host, cpus)
			if errors.Is(err, client.ErrNothingFits) || errors.Is(err, client.ErrNotFound) {
				result, err = s.claim(ctx, term, id, "", cpus) // the host is out of service, or the mirror is behind
			}
			switch {
			case err == nil:
				for _, a := range result.Chosen[0].Allocations {
					fmt.Println(name, a.Name)
				}
				return s.farm.Wait(ctx, result.Index) // so that the next choice counts this task
			case term.IsLost(err):
				return err
			case errors.Is(err, client.ErrConflict):
				return nil // it is placed already, and the mirror is behind
			case !errors.Is(err, client.ErrNothingFits):
				return err
			}
		}
		select {
		case <-s.changed:
		case <-time.After(5 * time.Second): // a host can return to service without a change
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// choose returns the host with the most free CPUs, or "" if none has enough.
func (s *scheduler) choose(cpus int64) (host string) {
	most := cpus - 1
	for _, p := range s.farm.Providers() {
		i := p.Inventories["VCPU"]
		if free := i.Capacity - i.Used; free > most {
			host, most = p.UUID, free
		}
	}
	return host
}

// claim claims on host, or anywhere if that is empty. ClaimFound skips what is out of service, which
// a mirror does not show. claim repeats one request, which the cluster executes at most once.
func (s *scheduler) claim(ctx context.Context, term lock.Term, id, host string, cpus int64) (client.Result, error) {
	request, err := client.NewRequestID()
	if err != nil {
		return client.Result{}, err
	}
	groups := []client.Group{{Name: "task", Resources: map[string]int64{"VCPU": cpus}}}
	find := client.FindClaim{
		Question: client.Question{Groups: groups, Below: host, Prefer: "spread"}, Consumers: []string{id}, Project: project,
		Preconditions: []client.Precondition{term.Guard},
	}
	// A call gets its outcome even if the term ends meanwhile. The guard makes that safe.
	calling := client.WithRequestID(context.WithoutCancel(ctx), request)
	for {
		result, err := s.c.ClaimFound(calling, find)
		// The client retries by itself, and gives up only at its timeout.
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return result, err
		}
	}
}
