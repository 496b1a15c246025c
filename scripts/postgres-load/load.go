package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	errFull = errors.New("no id is free")
	// errWrong is wrapped if a store's response is incorrect.
	errWrong = errors.New("wrong response")
)

// lease is an id that has been claimed.
type lease struct {
	id    int
	owner string
}

// store keeps a pool of ids, numbered from 0.
type store interface {
	create(ctx context.Context, size int) error
	// occupy claims the given ids, which may be none, and prepares the store for a measurement.
	occupy(ctx context.Context, ids []int) error
	// claim takes any free id, or returns errFull.
	claim(ctx context.Context) (lease, error)
	release(ctx context.Context, l lease) error
}

// pool checks the responses of a store against what its callers hold.
type pool struct {
	name  string
	store store
	held  []atomic.Bool // by id
	free  int           // the number of free ids between measurements
	// missRetries is how often in a row the store may overlook the last free ids.
	missRetries int
}

func newPool(ctx context.Context, name string, s store, size int) (*pool, error) {
	if err := s.create(ctx, size); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &pool{name: name, store: s, held: make([]atomic.Bool, size), free: size}, nil
}

// take claims an id, and checks that no other caller holds it.
func (p *pool) take(ctx context.Context) (lease, error) {
	l, err := p.store.claim(ctx)
	if err != nil {
		return lease{}, err
	}
	if p.held[l.id].Swap(true) {
		return lease{}, fmt.Errorf("%w: id %d was given twice", errWrong, l.id)
	}
	return l, nil
}

// fill takes ids out of the pool for good, and warms the store up unless it is then full.
func (p *pool) fill(ctx context.Context, ids []int) error {
	if len(ids) == p.free {
		return p.exhaust(ctx)
	}
	if err := p.store.occupy(ctx, ids); err != nil {
		return err
	}
	for _, id := range ids {
		p.held[id].Store(true)
	}
	p.free -= len(ids)
	_, err := p.load(ctx, warmUpCallers, warmUpTime)
	return err
}

// exhaust lets many callers take all free ids, which checks that the store finds every one.
func (p *pool) exhaust(ctx context.Context) error {
	var started atomic.Int64
	err := concurrently(ctx, manyCallers, func(ctx context.Context) error {
		for started.Add(1) <= int64(p.free) {
			_, err := p.take(ctx)
			for retry := 0; errors.Is(err, errFull) && retry < p.missRetries; retry++ {
				_, err = p.take(ctx)
			}
			if errors.Is(err, errFull) {
				return fmt.Errorf("%w: a claim was refused, although an id is free", errWrong)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	p.free = 0
	return p.store.occupy(ctx, nil)
}

// load counts pairs of a claim and its release or, if the pool is full, refusals.
func (p *pool) load(ctx context.Context, callers int, duration time.Duration) (result, error) {
	var done, failed atomic.Int64
	start := time.Now()
	err := concurrently(ctx, callers, func(ctx context.Context) error {
		for time.Since(start) < duration && ctx.Err() == nil {
			l, err := p.take(ctx)
			switch {
			case err == nil:
				p.held[l.id].Store(false) // first, because the next owner may get it before release returns
				if err := p.store.release(ctx, l); err != nil {
					return err
				}
				done.Add(1)
			case errors.Is(err, errWrong):
				return err
			case !errors.Is(err, errFull):
				failed.Add(1)
			case p.free == 0:
				done.Add(1)
			case p.free >= 2*callers:
				return fmt.Errorf("%w: a claim was refused, although %d callers share %d free ids", errWrong, callers, p.free)
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return result{}, err
	}
	if done.Load() == 0 {
		return result{}, fmt.Errorf("no call succeeded, and %d failed", failed.Load())
	}
	return result{done: done.Load(), failed: failed.Load(), elapsed: time.Since(start)}, nil
}

// concurrently runs f in n goroutines, and returns the first error.
func concurrently(ctx context.Context, n int, f func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for range n {
		group.Go(func() error { return f(ctx) })
	}
	return group.Wait()
}
