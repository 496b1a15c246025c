// Command scheduler places tasks on the hosts that have the most free CPUs.
//
//	printf 'build 4\ntest 2\n' | go run ./client/examples/scheduler 127.0.0.1:8778
//
// Each line of its input is a task's name and its number of CPUs. A task waits until a
// host has room. Any number of copies may get the same tasks: a task's UUID follows from
// its name, and is claimed only if it is absent, so exactly one copy places and prints it.
// A task whose claim has been released counts as new.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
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
	c, err := client.New(endpoints)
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
			switch {
			case err == nil:
				fmt.Println(name, host)
				return s.farm.Wait(ctx, result.Index) // so that the next choice counts this task
			case errors.Is(err, client.ErrConflict):
				return nil // another copy was faster
			case errors.Is(err, client.ErrCapacityExceeded), errors.Is(err, client.ErrNotFound): // the mirror is behind
			default:
				return err
			}
		}
		select {
		case <-s.changed:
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
		if free := i.Capacity - i.Used; free > most && p.Cordon == nil {
			host, most = p.Name, free
		}
	}
	return host
}

// claim repeats one request until its outcome is known. The cluster executes it at most once.
func (s *scheduler) claim(ctx context.Context, id, host string, cpus int64) (client.Result, error) {
	request, err := client.NewRequestID()
	if err != nil {
		return client.Result{}, err
	}
	txn := client.Txn{
		Preconditions: []client.Precondition{{ConsumerAbsent: &id}},
		Ops: []client.Op{{Claim: &client.Claim{Consumers: []client.ConsumerClaim{{
			UUID: id, Project: project,
			Allocations: []client.Allocation{{Provider: host, Resources: map[string]int64{"VCPU": cpus}}},
		}}}}},
	}
	for {
		result, err := s.c.Txn(client.WithRequestID(ctx, request), txn)
		// The client retries by itself, and gives up only at its timeout.
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return result, err
		}
	}
}
