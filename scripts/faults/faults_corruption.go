package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// identityFile holds a data directory's server identity.
const identityFile = "node.json"

func corruptionFaults() []fault {
	down := func(name, what string, choose func(path string) bool, corrupt corruptFunc) fault {
		return fault{name: name, summary: what + " of one node while it is down", bounds: rebuildBounds, corrupts: true, inject: func(ctx context.Context, r *run, record recordFunc) error {
			return r.corruptStopped(ctx, record, choose, corrupt)
		}}
	}
	up := func(name, what string, choose func(path string) bool, corrupt corruptFunc) fault {
		return fault{name: name, summary: what + " of one node while it runs and scrubs its files continuously", bounds: rebuildBounds, corrupts: true,
			flag: "scrub-interval", args: []string{"--scrub-interval", "1s"}, inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.corruptRunning(ctx, record, choose, corrupt)
			}}
	}
	all := []fault{
		down("flip-log", "bits flipped in the log", isLog, flipEntry),
		down("truncate-log", "a truncated log file", isLog, truncate),
		down("delete-log", "a deleted log file", isLog, remove),
		down("flip-metadata", "bits flipped in a file that is neither log nor snapshot", isMetadata, flip),
		down("delete-metadata", "a deleted file (neither log nor snapshot)", isMetadata, remove),
		down("flip-snapshot", "bits flipped in a snapshot", isSnapshot, flip),
		down("truncate-snapshot", "a truncated snapshot", isSnapshot, truncate),
		up("flip-log-up", "bits flipped in the log", isLog, flipEntry),
		up("flip-snapshot-up", "bits flipped in a snapshot", isSnapshot, flip),
		up("flip-metadata-up", "bits flipped in the stable store or the identity", isIrreplaceable, flip),
		{name: "lose-directory", summary: "one node's data deleted while it is down", bounds: rebuildBounds, inject: replaceNode},
		{name: "forget-vote", summary: "a node loses its data and restarts at once, while the leader is down and the other nodes lag", needs: stage.Network,
			bounds: bounds{writeGap: restartBounds.writeGap, catchUp: rebuildBounds.catchUp},
			inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.loseAcknowledgedState(ctx, record, "all", r.fleet.Wipe)
			}},
		{name: "forget-log", summary: "the same, but the node loses only its log", needs: stage.Network,
			bounds: bounds{writeGap: restartBounds.writeGap, catchUp: rebuildBounds.catchUp},
			inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.loseAcknowledgedState(ctx, record, "its log", r.loseLog)
			}},
	}
	for i := range all {
		switch {
		case strings.HasSuffix(all[i].name, "-snapshot"):
			all[i].flag, all[i].args = "snapshot-threshold", []string{"--snapshot-threshold", "200"}
		case strings.HasSuffix(all[i].name, "-snapshot-up"): // keep snapshots long enough to be scrubbed
			all[i].args = append(all[i].args, "--snapshot-threshold", "300")
		}
	}
	return all
}

// corruptStopped kills a node, corrupts one of its files and restarts it. If it needs the corrupted
// data, it must rebuild itself.
func (r *run) corruptStopped(ctx context.Context, record recordFunc, choose func(string) bool, corrupt corruptFunc) error {
	node := r.pickNodes(r.fleet.Members(), 1)[0]
	if err := r.awaitFile(ctx, node, choose); err != nil {
		return err
	}
	v, err := r.victim(ctx, node)
	if err != nil {
		return err
	}
	b := record(false, "%s", r.fleet.Name(node))
	if err := r.fleet.Kill(node); err != nil {
		return err
	}
	r.markInjected()
	w, err := r.corruptFile(node, choose, corrupt)
	if err != nil {
		return err
	}
	b.What += ": " + w.what
	if !w.used && w.file != "" {
		w.used, err = r.isCorrupt(ctx, node)
		if err != nil {
			return err
		}
	}
	r.markHealed()
	if err := r.start(node); err != nil {
		return err
	}
	return r.awaitRebuild(ctx, b, v, w)
}

// corruptRunning corrupts a file of a running node, which must detect that.
func (r *run) corruptRunning(ctx context.Context, record recordFunc, choose func(string) bool, corrupt corruptFunc) error {
	node := r.pickNodes(r.fleet.Members(), 1)[0]
	if err := r.awaitFile(ctx, node, choose); err != nil {
		return err
	}
	v, err := r.victim(ctx, node)
	if err != nil {
		return err
	}
	b := record(false, "%s", r.fleet.Name(node))
	var w corruption
	for { // a snapshot may be deleted before it is opened
		if w, err = r.corruptFile(node, choose, corrupt); !errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	if err != nil {
		return err
	}
	w.up = true
	b.What += ": " + w.what
	r.markInjected()
	r.markHealed()
	return r.awaitRebuild(ctx, b, v, w)
}

// awaitFile waits until a node has a matching file; the first snapshot takes a while.
func (r *run) awaitFile(ctx context.Context, node int, choose func(string) bool) error {
	return stage.Until(ctx, stage.WaitTimeout, func() error {
		files, err := regularFiles(r.fleet.DataDir(node))
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(files, choose) {
			return fmt.Errorf("%s has no file to corrupt", r.fleet.Name(node))
		}
		return nil
	})
}

// corruptFile corrupts a random matching file of a node.
func (r *run) corruptFile(node int, choose func(string) bool, corrupt corruptFunc) (corruption, error) {
	dir := r.fleet.DataDir(node)
	files, err := regularFiles(dir)
	if err != nil {
		return corruption{}, err
	}
	files = slices.DeleteFunc(files, func(below string) bool { return !choose(below) })
	if len(files) == 0 {
		return corruption{what: "there is no such file yet"}, nil
	}
	below := files[r.rng.IntN(len(files))]
	w, err := corrupt(r, filepath.Join(dir, below))
	w.file, w.what = below, w.what+" "+below
	w.used = w.used || isSnapshot(below) // every byte of a snapshot is read
	if w.index == 0 {
		w.index = snapshotIndex(below)
	}
	return w, err
}

// lastLine returns the last error or panic line of a log, or else its last line.
func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for _, word := range []string{"panic: ", "treenode: ", "[ERROR]"} {
		for i := len(lines) - 1; i >= 0; i-- {
			isLogLevel := word[0] == '[' // follows the time, so it does not start the line
			if strings.HasPrefix(lines[i], word) || (isLogLevel && strings.Contains(lines[i], word)) {
				return lines[i]
			}
		}
	}
	return lines[len(lines)-1]
}

// loseLog deletes a stopped node's log.
func (r *run) loseLog(node int) error {
	dir := r.fleet.DataDir(node)
	files, err := regularFiles(dir)
	for _, below := range files {
		if isLog(below) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, below)))
		}
	}
	return err
}

// loseAcknowledgedState replicates the newest changes to a bare majority, then makes one follower in it
// lose its data while the leader is down. If that follower still voted under its old identity, it would
// elect a lagging node and the changes would be lost. So there must be no quorum until the leader
// returns.
func (r *run) loseAcknowledgedState(ctx context.Context, record recordFunc, what string, lose func(node int) error) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	behind := r.pickNodes(r.followers(leader), (len(r.fleet.Members())-1)/2)
	node := r.pickNodes(others(r.followers(leader), behind), 1)[0]
	m, err := r.memberOf(ctx, node, "")
	if err != nil {
		return &unhealthyError{err}
	}
	record(true, "%v behind, leader %s down, %s loses %s", r.names(behind), r.fleet.Name(leader), m.RaftID, what)
	if err := r.partition(behind, others(r.fleet.Members(), behind)); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 300*time.Millisecond, time.Second); err != nil {
		return err
	}
	if err := errors.Join(r.fleet.Kill(node, leader), r.fleet.Join(), lose(node)); err != nil {
		return err
	}
	if err := r.start(node); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 2*time.Second, 4*time.Second); err != nil {
		return err
	}
	r.markHealed()
	if err := r.start(leader); err != nil {
		return err
	}
	kept, err := os.ReadFile(filepath.Join(r.fleet.DataDir(node), identityFile))
	switch {
	case err != nil:
		return err
	case !r.fleet.Running(node):
		r.injections[len(r.injections)-1].What += ", it stopped: " + lastLine(r.fleet.LogTail(node))
		return r.rejoin(ctx, node, m.RaftID)
	case strings.Contains(string(kept), strings.TrimPrefix(m.RaftID, r.fleet.Name(node)+"@")):
		r.injections[len(r.injections)-1].What += ", it kept running"
		return nil // it kept its old identity
	}
	return r.awaitVoter(ctx, node, m.RaftID)
}
