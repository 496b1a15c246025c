package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// What a node logs before it deletes entries that Raft's compaction has left.
const (
	largeEntriesMessage = "deleting old log entries, because they are large"
	shortDiskMessage    = "deleting old log entries, because the disk is nearly full"
)

// A node is short of disk, but has room to follow the leader for a while, if only shortDiskBytes are free.
const (
	diskReserveMiB = "256"
	shortDiskBytes = 224 << 20
)

// deletionPollInterval is so short that a power cut often interrupts the deletion.
const deletionPollInterval = 2 * time.Millisecond

// trimFaults make nodes delete the start of their logs, during partitions and power cuts.
func trimFaults() []fault {
	all := []fault{
		{name: "trim-large", summary: "a node deletes large entries that a partitioned follower lacks, and loses power; then all others do",
			env: []string{"TREENODE_TEST_TRAILING_BYTES=1048576"},
			inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.cutPowerAtDeletion(ctx, record, false)
			}},
		{name: "trim-short-disk", summary: "the same, but it deletes them because its disk is nearly full, like the follower's",
			args: []string{"--disk-reserve", diskReserveMiB},
			inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.cutPowerAtDeletion(ctx, record, true)
			}},
	}
	for i := range all {
		f := &all[i]
		f.needs, f.bounds = stage.Disk, reopenBounds
		f.partitions, f.fillsLog = true, true
	}
	return all
}

// cutPowerAtDeletion partitions a follower until another node deletes entries that the follower lacks, and cuts that
// node's power. The others lose theirs soon after the partition has ended, when the follower may be installing a snapshot.
func (r *run) cutPowerAtDeletion(ctx context.Context, record recordFunc, shortDisk bool) error {
	node, who, err := r.leaderOrFollower(ctx)
	if err != nil {
		return err
	}
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	members := r.fleet.Members()
	lagging := r.pickNodes(others(members, []int{node, leader}), 1)[0]
	quarantinedBefore, err := r.allQuarantineDirs()
	if err != nil {
		return err
	}
	if err := r.partition([]int{lagging}, others(members, []int{lagging})); err != nil {
		return err
	}
	message, filled := largeEntriesMessage, []int(nil)
	if shortDisk {
		message, filled = shortDiskMessage, []int{node, lagging}
	}
	for _, n := range filled {
		if err := r.fleet.Fill(n, shortDiskBytes); err != nil {
			return err
		}
	}
	if err := r.awaitDeletion(ctx, node, message, lagging); err != nil {
		return err
	}
	b := record(true, "power cut as %s deletes what %s lacks", who, r.fleet.Name(lagging))
	if err := errors.Join(r.fleet.PowerCut(node), r.fleet.Join()); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 0, 1500*time.Millisecond); err != nil {
		return err
	}
	if err := r.fleet.PowerCut(others(members, []int{node})...); err != nil {
		return err
	}
	r.markInjected()
	if err := r.start(members...); err != nil {
		return err
	}
	for _, n := range filled {
		if err := r.fleet.Free(n); err != nil {
			return err
		}
	}
	err = r.recover(ctx, []*injection{b})
	// A node that has deleted too much rebuilds itself from the others, which hides the loss from the clients.
	quarantined, globErr := r.allQuarantineDirs()
	for _, dir := range quarantined {
		if !slices.Contains(quarantinedBefore, dir) {
			r.addFinding("deletion damages a directory", "a node has moved its data to %s", dir)
		}
	}
	return errors.Join(err, globErr)
}

func (r *run) allQuarantineDirs() ([]string, error) {
	var all []string
	for _, n := range r.fleet.Members() {
		dirs, err := r.quarantineDirs(n)
		if err != nil {
			return nil, err
		}
		all = append(all, dirs...)
	}
	return all, nil
}

// awaitDeletion waits until node logs message for entries that lagging has not applied. It is a finding if that never happens.
func (r *run) awaitDeletion(ctx context.Context, node int, message string, lagging int) error {
	var applied uint64
	err := stage.Until(ctx, stage.WaitTimeout, func() error {
		status, err := r.fleet.Status(ctx, lagging)
		applied = status.Applied
		return err
	})
	if err != nil {
		return &unhealthyError{err}
	}
	for deadline := time.Now().Add(stage.WaitTimeout); time.Now().Before(deadline); {
		if lastDeleted(r.fleet.LogTail(node), message) > applied {
			return nil
		}
		if err := pause(ctx, deletionPollInterval); err != nil {
			return err
		}
	}
	r.addFinding("log is not shortened", "%s has not logged %q for entry %d within %v", r.fleet.Name(node), message, applied+1, stage.WaitTimeout)
	return nil
}

// lastDeleted returns the last index of the newest deletion that a node has logged with message, or 0.
func lastDeleted(log, message string) (index uint64) {
	at := strings.LastIndex(log, message)
	if at < 0 {
		return 0
	}
	line, _, _ := strings.Cut(log[at:], "\n")
	_, number, _ := strings.Cut(line, " to=")
	if _, err := fmt.Sscan(number, &index); err != nil {
		return 0
	}
	return index
}

// deletions counts how often nodes have deleted entries that Raft's compaction had left.
type deletions struct {
	Large     int `json:"large_entries"`
	ShortDisk int `json:"short_disk"`
}

func (d *deletions) add(more deletions) {
	d.Large += more.Large
	d.ShortDisk += more.ShortDisk
}

func (d *deletions) text() string {
	return fmt.Sprintf("nodes deleted log entries %d times for their size, and %d times for a nearly full disk", d.Large, d.ShortDisk)
}

func (r *run) countDeletions() (sum deletions, err error) {
	for _, n := range r.fleet.Members() {
		log, err := r.fleet.Log(n)
		if err != nil {
			return sum, err
		}
		sum.add(deletions{strings.Count(log, largeEntriesMessage), strings.Count(log, shortDiskMessage)})
	}
	return sum, nil
}
