package main

import (
	"context"
	"errors"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// recordFunc records the start of an injection.
type recordFunc = func(quorumLost bool, format string, args ...any) *injection

func processFaults() []fault {
	return []fault{
		{name: "kill-leader", summary: "SIGKILL of the leader, restart after 1 to 4 s",
			bounds: bounds{p50: time.Second, p99: 2500 * time.Millisecond}, inject: killLeader},
		{name: "kill-follower", summary: "SIGKILL of a follower, restart after 1 to 4 s", inject: killFollower},
		{name: "kill-majority", summary: "SIGKILL of a majority at once, restart after 0.5 to 2 s", bounds: restartBounds, inject: killMajority},
		{name: "kill-all", summary: "SIGKILL of all nodes at once, restart after 0.2 to 1 s", bounds: restartBounds, inject: killAll},
		{name: "pause-leader", summary: "SIGSTOP of the leader for 0.5 to 10 s", inject: pauseLeader},
		{name: "pause-follower", summary: "SIGSTOP of a follower for 0.5 to 10 s", inject: pauseFollower},
		{name: "pause-majority", summary: "SIGSTOP of a majority, with the leader, for 0.5 to 4 s", inject: pauseMajority},
		{name: "rolling-restart", summary: "SIGTERM and restart of every node in turn", inject: rollingRestart},
	}
}

func killLeader(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	record(false, "kill -9 %s", r.fleet.Name(leader))
	return r.killFor(ctx, time.Second, 4*time.Second, leader)
}

func killFollower(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	one := r.pickNodes(r.followers(leader), 1)
	record(false, "kill -9 %v", r.names(one))
	return r.killFor(ctx, time.Second, 4*time.Second, one...)
}

func killMajority(ctx context.Context, r *run, record recordFunc) error {
	most := r.pickNodes(r.fleet.Members(), len(r.fleet.Members())/2+1)
	record(true, "kill -9 %v", r.names(most))
	return r.killFor(ctx, 500*time.Millisecond, 2*time.Second, most...)
}

func killAll(ctx context.Context, r *run, record recordFunc) error {
	all := r.fleet.Members()
	record(true, "kill -9 %v", r.names(all))
	return r.killFor(ctx, 200*time.Millisecond, time.Second, all...)
}

// killFor kills nodes and restarts them after a random time.
func (r *run) killFor(ctx context.Context, lo, most time.Duration, nodes ...int) error {
	if err := r.fleet.Kill(nodes...); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, lo, most); err != nil {
		return err
	}
	r.markHealed()
	return r.start(nodes...)
}

func pauseLeader(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	record(false, "SIGSTOP %s", r.fleet.Name(leader))
	return r.pauseFor(ctx, 10*time.Second, leader)
}

func pauseFollower(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	one := r.pickNodes(r.followers(leader), 1)
	record(false, "SIGSTOP %v", r.names(one))
	return r.pauseFor(ctx, 10*time.Second, one...)
}

func pauseMajority(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	most := append(r.pickNodes(r.followers(leader), len(r.fleet.Members())/2), leader)
	record(true, "SIGSTOP %v", r.names(most))
	return r.pauseFor(ctx, 4*time.Second, most...)
}

// pauseFor pauses nodes for a random time. Short pauses are as likely as long ones, because many bugs
// need a pause just longer than a lease.
func (r *run) pauseFor(ctx context.Context, most time.Duration, nodes ...int) error {
	if r.rng.IntN(2) == 0 {
		most = min(most, 2*time.Second)
	}
	for _, n := range nodes {
		if err := r.fleet.Pause(n); err != nil {
			return err
		}
	}
	r.markInjected()
	held := r.sleepBetween(ctx, 500*time.Millisecond, most)
	for _, n := range nodes {
		if err := r.fleet.Resume(n); err != nil {
			return err
		}
	}
	return held
}

// stopTimeout limits a graceful stop.
const stopTimeout = 30 * time.Second

func rollingRestart(ctx context.Context, r *run, record recordFunc) error {
	record(false, "SIGTERM %v in turn", r.names(r.fleet.Members()))
	for _, n := range r.fleet.Members() {
		if err := r.restart(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// restart stops a node gracefully, starts it and waits until the cluster is healthy.
func (r *run) restart(ctx context.Context, node int) error {
	stopCtx, cancel := context.WithTimeout(ctx, stopTimeout)
	err := r.fleet.Stop(stopCtx, node)
	cancel()
	if bad := new(stage.ExitError); errors.As(err, &bad) {
		r.addFinding("node does not shut down cleanly", "%v", bad)
	} else if err != nil {
		return err
	}
	if err := r.start(node); err != nil {
		return err
	}
	if err := r.fleet.WaitHealthy(ctx, stage.WaitTimeout); err != nil {
		return &unhealthyError{err}
	}
	return nil
}
