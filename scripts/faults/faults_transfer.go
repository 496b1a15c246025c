package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

const (
	// cutWindow is how late the old leader gets its packets. The driver has that long to cut it off before
	// the request for its vote arrives. A transfer needs responses within the election timeout.
	cutWindow        = 150 * time.Millisecond
	termPollInterval = 2 * time.Millisecond
)

// hardTransfer cuts the leader off as its successor asks for votes. So the successor acknowledges writes while the
// old leader is still in office, and receives reads. A paused or partitioned leader has stepped down by then.
func hardTransfer(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	before, err := r.fleet.Status(ctx, leader)
	if err != nil {
		return err
	}
	next := r.pickNodes(r.followers(leader), 1)[0]
	b := record(false, "leader %s cut off as it transfers leadership to %s", r.fleet.Name(leader), r.fleet.Name(next))
	w := stage.Wire{Delay: cutWindow, Seed: r.rng.Uint64()}
	for _, n := range r.followers(leader) {
		w.Pairs = append(w.Pairs, [2]int{n, leader})
	}
	if err := r.fleet.Shape(w); err != nil {
		return err
	}
	var transferring sync.WaitGroup
	defer transferring.Wait()
	transferring.Go(func() { _ = r.transferUnderLoad(ctx, leader, next) }) // the old leader does not learn the outcome

	campaigns := r.awaitLaterTerm(ctx, next, before.Term)
	if err := r.isolateInboundFirst(leader, next); err != nil {
		return err
	}
	if after, err := r.fleet.Status(ctx, leader); !campaigns || err != nil || after.Term != before.Term {
		b.What += " (the cut missed the election)"
	}
	return r.holdPartition(ctx, lateRoundTimeout, 2*lateRoundTimeout)
}

// awaitLaterTerm reports whether a node enters a later term within lateRoundTimeout.
func (r *run) awaitLaterTerm(ctx context.Context, node int, term uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, lateRoundTimeout)
	defer cancel()
	for pause(ctx, termPollInterval) == nil {
		if status, err := r.fleet.Status(ctx, node); err == nil && status.Term > term {
			return true
		}
	}
	return false
}

// isolateInboundFirst cuts a leader's links in the order in which they would tell it of the next term.
func (r *run) isolateInboundFirst(leader, next int) error {
	err := r.fleet.Cut(next, leader)
	for _, n := range others(r.followers(leader), []int{next}) {
		err = errors.Join(err, r.fleet.Cut(n, leader))
	}
	for _, n := range r.followers(leader) {
		err = errors.Join(err, r.fleet.Cut(leader, n))
	}
	return err
}
