package main

import (
	"context"
	"errors"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

func networkFaults() []fault {
	all := []fault{
		{name: "partition-minority", summary: "a minority cut off from the rest, both ways, for 2 to 6 s", inject: partitionMinority},
		{name: "partition-leader", summary: "the leader cut off from the rest, both ways, for 2 to 6 s", inject: partitionLeader},
		{name: "partition-one-way", summary: "the leader's outgoing or incoming packets are dropped for 2 to 6 s", inject: partitionOneWay},
		{name: "partition-bridge", summary: "two partitions with one node that reaches both, for 2 to 6 s", inject: partitionBridge},
		{name: "partition-flap", summary: "pairs of nodes disconnected and reconnected every 0.1 to 0.8 s", inject: partitionFlap},
		{name: "loss", summary: "2 to 8 percent of all packets between nodes lost for 3 to 6 s", inject: packetLoss},
	}
	for i := range all {
		all[i].needs = stage.Network
	}
	return all
}

// partitionFor partitions a from b for 2 to 6 seconds.
func (r *run) partitionFor(ctx context.Context, a, b []int) error {
	if err := r.partition(a, b); err != nil {
		return err
	}
	return r.holdPartition(ctx, 2*time.Second, 6*time.Second)
}

// partition cuts all links between a and b, in both directions.
func (r *run) partition(a, b []int) error {
	for _, x := range a {
		for _, y := range b {
			if err := errors.Join(r.fleet.Cut(x, y), r.fleet.Cut(y, x)); err != nil {
				return err
			}
		}
	}
	return nil
}

// holdPartition waits for a random time and then heals the network.
func (r *run) holdPartition(ctx context.Context, lo, most time.Duration) error {
	r.markInjected()
	return errors.Join(r.sleepBetween(ctx, lo, most), r.fleet.Join())
}

func others(all, except []int) []int {
	var rest []int
	for _, n := range all {
		isMember := false
		for _, m := range except {
			isMember = isMember || n == m
		}
		if !isMember {
			rest = append(rest, n)
		}
	}
	return rest
}

func partitionMinority(ctx context.Context, r *run, record recordFunc) error {
	minority := r.pickNodes(r.fleet.Members(), 1+r.rng.IntN((len(r.fleet.Members())-1)/2))
	record(false, "%v partitioned from the rest", r.names(minority))
	return r.partitionFor(ctx, minority, others(r.fleet.Members(), minority))
}

func partitionLeader(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	record(false, "leader %s partitioned from the rest", r.fleet.Name(leader))
	return r.partitionFor(ctx, []int{leader}, r.followers(leader))
}

func partitionOneWay(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	dropInbound := r.rng.IntN(2) == 0
	if dropInbound {
		record(false, "leader %s receives no packets", r.fleet.Name(leader))
	} else {
		record(false, "packets from leader %s are dropped", r.fleet.Name(leader))
	}
	for _, n := range r.followers(leader) {
		from, to := leader, n
		if dropInbound {
			from, to = to, from
		}
		if err := r.fleet.Cut(from, to); err != nil {
			return err
		}
	}
	return r.holdPartition(ctx, 2*time.Second, 6*time.Second)
}

func partitionBridge(ctx context.Context, r *run, record recordFunc) error {
	bridge := r.pickNodes(r.fleet.Members(), 1)
	rest := others(r.fleet.Members(), bridge)
	left := r.pickNodes(rest, len(rest)/2)
	right := others(rest, left)
	record(false, "%v and %v see only %v", r.names(left), r.names(right), r.names(bridge))
	return r.partitionFor(ctx, left, right)
}

func partitionFlap(ctx context.Context, r *run, record recordFunc) error {
	record(false, "pairs disconnected and reconnected")
	for range 6 + r.rng.IntN(7) {
		pair := r.pickNodes(r.fleet.Members(), 2)
		cut := r.fleet.Cut(pair[0], pair[1])
		if r.rng.IntN(3) > 0 {
			cut = errors.Join(cut, r.fleet.Cut(pair[1], pair[0]))
		}
		if cut != nil {
			return cut
		}
		if err := r.holdPartition(ctx, 100*time.Millisecond, 800*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func packetLoss(ctx context.Context, r *run, record recordFunc) error {
	percent := 2 + r.rng.IntN(7)
	record(false, "%d%% of packets lost", percent)
	for _, n := range r.fleet.Members() {
		if err := r.fleet.Lose(n, percent); err != nil {
			return err
		}
	}
	return r.holdPartition(ctx, 3*time.Second, 6*time.Second)
}
