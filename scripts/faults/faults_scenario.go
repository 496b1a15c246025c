package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/scripts/faults/load"
	"github.com/treenode/treenode/scripts/stage"
)

// scenarioFaults each target one specific failure that randomly timed faults would rarely hit.
func scenarioFaults() []fault {
	return []fault{
		{name: "flip-command", summary: "bits flipped in commands of the log of one node, on the engine without checksums, while it is down", bounds: rebuildBounds, corrupts: true,
			flag: "raft-log", args: []string{"--raft-log", "bolt"},
			inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.corruptStopped(ctx, record, isLog, flipCommands)
			}},
		{name: "forget-tail", summary: "like forget-log, but the node loses only its last entries", needs: stage.Network,
			bounds: bounds{writeGap: restartBounds.writeGap, catchUp: rebuildBounds.catchUp}, corrupts: true, inject: forgetTail},
		{name: "restart-snapshot", summary: "like kill-all, but the log is short, so all nodes start from snapshots", bounds: restartBounds,
			flag: "snapshot-threshold", args: []string{"--snapshot-threshold", "50"}, inject: killAll},
		{name: "hung-then-swap", summary: "the leader's disk hangs, it is killed, and it continues with a follower that was partitioned", needs: stage.Disk,
			partitions: true, bounds: restartBounds, inject: hungThenSwap},
		{name: "late-answers", summary: "followers' responses reach a leader 250 ms late while another is elected; the old leader receives reads", needs: stage.Wires, clientFactor: 12, inject: lateResponses},
		{name: "hard-transfer", summary: "the leader cut off as its successor asks for votes, for 1.2 to 2.4 s; the old leader receives reads", needs: stage.Wires,
			partitions: true, clientFactor: 4, inject: hardTransfer},
	}
}

// commandsFlipped caps the bits that flipCommands flips. Most land in pages that are no longer part of
// the log.
const commandsFlipped = 40

// flipCommands changes consumer IDs inside commands. They still decode, so only the entry's checksum
// can detect it.
func flipCommands(r *run, path string) (corruption, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return corruption{}, err
	}
	id, err := hex.DecodeString(strings.ReplaceAll(check.ConsumerUUID(0), "-", ""))
	if err != nil {
		return corruption{}, err
	}
	prefix := id[:len(id)-1] // the last byte is the consumer's number
	var at []int
	for from := 0; ; {
		i := bytes.Index(b[from:], prefix)
		if i < 0 || from+i+len(prefix) >= len(b) {
			break
		}
		from += i + len(prefix)
		at = append(at, from)
	}
	r.rng.Shuffle(len(at), func(i, j int) { at[i], at[j] = at[j], at[i] })
	flipped := at[:min(len(at), commandsFlipped)]
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return corruption{}, err
	}
	for _, i := range flipped {
		if _, err := f.WriteAt([]byte{b[i] ^ 1}, int64(i)); err != nil {
			return corruption{}, errors.Join(err, f.Close())
		}
	}
	return corruption{what: fmt.Sprintf("%d of %d consumers changed in", len(flipped), len(at))}, f.Close()
}

// forgetTail is loseAcknowledgedState for only the entries written while another node was partitioned.
// The rest looks like a valid shorter log.
func forgetTail(ctx context.Context, r *run, record recordFunc) error {
	before := map[int]int{}
	for _, n := range r.fleet.Members() {
		_, written, err := r.endOfLog(n)
		if err != nil {
			return err
		}
		before[n] = written
	}
	return r.loseAcknowledgedState(ctx, record, "the end of its log", func(node int) error {
		path, written, err := r.endOfLog(node)
		if err != nil {
			return err
		}
		since := written - before[node]
		if since <= 0 {
			return fmt.Errorf("%s has written nothing", r.fleet.Name(node))
		}
		// Cut at least a third, because the very last entries may be unacknowledged.
		cut := since - r.rng.IntN(since*2/3+1)
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(make([]byte, cut), int64(written-cut))
		r.injections[len(r.injections)-1].What += fmt.Sprintf(": %d bytes of %d since", cut, since)
		return errors.Join(err, f.Close())
	})
}

// endOfLog returns a node's last log segment and the number of bytes written to it.
func (r *run) endOfLog(node int) (path string, written int, err error) {
	dir := r.fleet.DataDir(node)
	files, err := regularFiles(dir)
	if err != nil {
		return "", 0, err
	}
	files = slices.DeleteFunc(files, func(below string) bool { return !isLog(below) })
	if len(files) == 0 {
		return "", 0, fmt.Errorf("%s has no log", r.fleet.Name(node))
	}
	path = filepath.Join(dir, slices.Max(files)) // they are named by their first entry
	b, err := os.ReadFile(path)
	return path, len(trimPadding(b)), err
}

// hungThenSwap tests that no write is acknowledged before it is on the leader's disk. It hangs that
// disk while the leader is needed for the majority, kills that majority, and restarts only the leader
// and the lagging nodes. A write acknowledged during the hang would be lost.
func hungThenSwap(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	behind := r.pickNodes(r.followers(leader), (len(r.fleet.Members())-1)/2)
	record(true, "disk of leader %s hangs, %v behind; both continue without the rest", r.fleet.Name(leader), r.names(behind))
	if err := r.partition(behind, others(r.fleet.Members(), behind)); err != nil {
		return err
	}
	if err := r.fleet.Hang(leader); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, time.Second, 2*time.Second); err != nil {
		return errors.Join(err, r.fleet.Unhang(leader))
	}
	// A process blocked on its disk cannot exit. Pause it, so that only the blocked write completes.
	if r.fleet.Running(leader) {
		err = r.fleet.Pause(leader)
	}
	rest := others(r.followers(leader), behind)
	err = errors.Join(err, r.fleet.Unhang(leader), r.fleet.Kill(append(rest, leader)...), r.fleet.Join())
	if err != nil {
		return err
	}
	r.markInjected()
	if err := r.start(leader); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 2*time.Second, 4*time.Second); err != nil {
		return err
	}
	r.markHealed()
	return r.start(rest...)
}

// Parameters of lateResponses. A leader steps down after half a second without responses, and transfers
// leadership only if it learns within half a second that the target has all its entries.
const (
	responseDelay       = 250 * time.Millisecond
	lateRounds          = 3
	lateRoundTimeout    = 1200 * time.Millisecond
	lateRequestTimeout  = 700 * time.Millisecond
	lateReaders         = 8 // concurrent readers
	lateRequestInterval = 5 * time.Millisecond
	// firstLateClient is the first client number of these requests.
	firstLateClient = 1000
)

// lateResponses delays followers' responses while the leader transfers leadership, so the old leader
// receives acknowledgements sent before the new one was elected. A read that accepted those as
// confirmation would miss writes that the new leader has acknowledged.
func lateResponses(ctx context.Context, r *run, record recordFunc) error {
	b := record(false, "responses delayed by %v during leadership transfers", responseDelay)
	for range lateRounds {
		leader, err := r.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		w := stage.Wire{Delay: responseDelay, Seed: r.rng.Uint64()}
		for _, n := range r.followers(leader) {
			w.Pairs = append(w.Pairs, [2]int{n, leader})
		}
		if err := r.fleet.Shape(w); err != nil {
			return err
		}
		if err := r.sleepBetween(ctx, responseDelay, 3*responseDelay); err != nil {
			return err
		}
		r.markInjected()
		next := r.pickNodes(r.followers(leader), 1)[0]
		b.What += fmt.Sprintf(", %s to %s", r.fleet.Name(leader), r.fleet.Name(next))
		if err := r.transferUnderLoad(ctx, leader, next); err != nil {
			b.What += fmt.Sprintf(" (%s)", client.CodeOf(err))
		}
		// Let delayed clients catch up before the next round.
		if err := errors.Join(ctx.Err(), r.fleet.Join(), r.sleepBetween(ctx, responseDelay, 3*responseDelay)); err != nil {
			return err
		}
	}
	return nil
}

// transferUnderLoad transfers leadership while reading from the old leader and writing to the new one.
// It returns the transfer's error.
func (r *run) transferUnderLoad(ctx context.Context, leader, next int) (handedOver error) {
	ctx, cancel := context.WithTimeout(ctx, lateRoundTimeout)
	defer cancel()
	var wait sync.WaitGroup
	send := func(number, node int, o check.Op) {
		wait.Go(func() {
			for i := int32(1); ctx.Err() == nil; i++ {
				asked := o
				if !o.Kind.Reads() {
					asked.Args.Total = i
				}
				asked.Client, asked.Node = firstLateClient+number, r.fleet.Endpoint(node)
				reqCtx, cancel := context.WithTimeout(client.WithEndpoint(context.WithoutCancel(ctx), asked.Node), lateRequestTimeout)
				load.Record(reqCtx, r.fleet.Client, r.rec, &asked)
				cancel()
				_ = pause(ctx, lateRequestInterval) // the loop ends with the context
			}
		})
	}
	for i := range lateReaders {
		send(i, leader, check.Op{Kind: check.ReadProviders, Level: check.Linearizable})
	}
	send(lateReaders, next, check.Op{Kind: check.WritePair})
	handedOver = r.fleet.Client.TransferLeadership(client.WithEndpoint(ctx, r.fleet.Endpoint(leader)), r.fleet.Name(next))
	wait.Wait()
	return handedOver
}
