package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

const (
	// successorBound limits the time until another node leads, while the fault lasts.
	successorBound = 15 * time.Second
	// smallMTU lets heartbeats through, but not a few entries at once.
	smallMTU = 1000
)

// degradedFaults leave every node running and its heartbeats intact, or make an election slow.
func degradedFaults() []fault {
	limits := bounds{writeGap: successorBound, catchUp: 15 * time.Second}
	return []fault{
		{name: "closed-port", summary: "a firewall closes the leader's peer port until after it is replaced",
			needs: stage.Network, bounds: limits, inject: closedPort},
		{name: "lost-large-packets", summary: "the leader's link drops large packets until after it is replaced",
			needs: stage.Network, bounds: limits, inject: lostLargePackets},
		{name: "disk-slow", summary: "the leader's flushes take 200 to 400 ms until after it is replaced",
			needs: stage.Trace, bounds: limits, once: true, slowsFlushes: true, inject: slowDisk}, // a node that has resigned counts as slow for ten minutes
		{name: "disks-slow-kill", summary: "all nodes' flushes take 100 to 150 ms, and the leader is killed",
			needs: stage.Trace, bounds: limits, clientFactor: 4, slowsFlushes: true, inject: slowDisksKillLeader},
	}
}

func closedPort(ctx context.Context, r *run, record recordFunc) error {
	err := r.replaceLeader(ctx, record, "has its peer port closed", r.fleet.ClosePeerPort)
	return errors.Join(err, r.fleet.Join())
}

func lostLargePackets(ctx context.Context, r *run, record recordFunc) error {
	err := r.replaceLeader(ctx, record, "loses large packets", func(leader int) error { return r.fleet.LoseLarge(leader, smallMTU) })
	return errors.Join(err, r.fleet.Join())
}

func slowDisk(ctx context.Context, r *run, record recordFunc) error {
	delay := r.randomDuration(200*time.Millisecond, 400*time.Millisecond)
	what := fmt.Sprintf("needs %v for a flush", seconds(delay))
	err := r.replaceLeader(ctx, record, what, func(leader int) error { return r.fleet.DelaySyncs(leader, delay) })
	return errors.Join(err, r.restoreSyncs())
}

func slowDisksKillLeader(ctx context.Context, r *run, record recordFunc) error {
	delay := r.randomDuration(100*time.Millisecond, 150*time.Millisecond)
	for _, n := range r.fleet.Members() {
		if err := r.fleet.DelaySyncs(n, delay); err != nil {
			return err
		}
	}
	if err := r.sleepBetween(ctx, time.Second, 3*time.Second); err != nil {
		return err
	}
	var killed []int
	err := r.replaceLeader(ctx, record, fmt.Sprintf("is killed while all flushes take %v", seconds(delay)), func(leader int) error {
		killed = []int{leader}
		return r.fleet.Kill(leader)
	})
	return errors.Join(err, r.restoreSyncs(), r.start(killed...))
}

func (r *run) restoreSyncs() (err error) {
	for _, n := range r.fleet.Members() {
		err = errors.Join(err, r.fleet.Sync(n))
	}
	return err
}

// replaceLeader injects a fault into the leader, and checks that a successor takes writes. The caller heals the fault.
// The gap in writes alone would prove nothing, since such a leader may still serve some clients.
func (r *run) replaceLeader(ctx context.Context, record recordFunc, what string, inject func(leader int) error) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	b := record(false, "leader %s %s", r.fleet.Name(leader), what)
	if err := inject(leader); err != nil {
		return err
	}
	r.markInjected()
	err = stage.Until(ctx, successorBound, func() error {
		for _, n := range r.followers(leader) {
			if s, err := r.fleet.Status(ctx, n); err == nil && s.State == "leader" {
				return nil
			}
		}
		return errors.New("no other node leads")
	})
	if err != nil {
		r.addFinding("leader is not replaced", "%s: %v", b.What, err)
		return ctx.Err()
	}
	replaced := r.rec.Now()
	b.What += fmt.Sprintf(", replaced after %v", seconds(time.Duration(replaced-b.Injected)))
	err = r.sleepBetween(ctx, 8*time.Second, 10*time.Second)
	if _, wrote := r.rec.WrittenAfter(replaced); !wrote {
		r.addFinding("successor takes no writes", "%s", b.What)
	}
	return err
}
