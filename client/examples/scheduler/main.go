// Command scheduler places tasks on the hosts that have the most free CPUs.
//
//	printf 'build 4\ntest 2\n' | go run ./client/examples/scheduler 127.0.0.1:8778
//
// Each line of its input is a task's name and its number of CPUs. A task waits until a
// host has room. Any number of copies may get the same tasks: a task's UUID follows from
// its name, and is claimed only if it is absent, so exactly one copy places and prints it.
// A task whose claim has been released counts as new. Hosts that are out of service get
// no tasks. See login.Connect for the token and the CA.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
)

const project = "batch"

type scheduler struct {
	c       *client.Client
	farm    *client.Mirror
	changed chan struct{} // capacity 1
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(endpoints []string) error {
	c, err := login.Connect(endpoints)
	if err != nil {
		return err
	}
	defer c.Close()
	s := &scheduler{c: c, changed: make(chan struct{}, 1)}
	s.farm = client.NewMirrorOf(c, client.MirrorOptions{
		Providers: true, Consumers: true, Project: project,
		OnProvider: func(_, _ *client.Provider) { s.wake() }, // each claim changes a provider too
		OnSync: func(err error) {
			if err != nil {
				log.Print("the scheduler's copy of the providers is out of date: ", err) // claims still verify it
			}
		},
	})
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	go func() { cancel(s.farm.Run(ctx)) }()
	if err := s.farm.Wait(ctx, 0); err != nil {
		return err
	}
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		name, cpus := "", int64(0)
		if _, err := fmt.Sscan(input.Text(), &name, &cpus); err != nil {
			return fmt.Errorf("task %q: %w", input.Text(), err)
		}
		if err := s.place(ctx, name, cpus); err != nil {
			return fmt.Errorf("task %s: %w", name, err)
		}
	}
	return input.Err()
}

func (s *scheduler) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// place returns once this copy or another has placed the task.
func (s *scheduler) place(ctx context.Context, name string, cpus int64) error {
	id := uuid.NewSHA1(uuid.NameSpaceURL, []byte(project+"/"+name)).String()
	for {
		if _, placed := s.farm.Consumer(id); placed {
			return nil
		}
		if host := s.choose(cpus); host != "" {
			result, err := s.claim(ctx, id, host, cpus)
			if errors.Is(err, client.ErrNothingFits) || errors.Is(err, client.ErrNotFound) {
				result, err = s.claim(ctx, id, "", cpus) // the host is out of service, or the mirror is behind
			}
			switch {
			case err == nil:
				for _, a := range result.Chosen[0].Allocations {
					fmt.Println(name, a.Name)
				}
				return s.farm.Wait(ctx, result.Index) // so that the next choice counts this task
			case errors.Is(err, client.ErrConflict):
				return nil // another copy was faster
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
func (s *scheduler) claim(ctx context.Context, id, host string, cpus int64) (client.Result, error) {
	request, err := client.NewRequestID()
	if err != nil {
		return client.Result{}, err
	}
	groups := []client.Group{{Name: "task", Resources: map[string]int64{"VCPU": cpus}}}
	find := client.FindClaim{
		Question: client.Question{Groups: groups, Below: host, Prefer: "spread"}, Consumers: []string{id}, Project: project,
	}
	for {
		result, err := s.c.ClaimFound(client.WithRequestID(ctx, request), find)
		// The client retries by itself, and gives up only at its timeout.
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return result, err
		}
	}
}
