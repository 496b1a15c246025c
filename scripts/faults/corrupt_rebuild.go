package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// Names of files and directories involved in quarantining a corrupt data directory.
const (
	quarantinePrefix = "damaged-"
	markFile         = "damage.json"
	sealFile         = "seal"
	sealedFile       = "meta.json"
)

// unusedWait is how long to observe a node after corrupting data that it is not known to use.
const unusedWait = 3 * time.Second

// scrubWait returns how long a running node may take to scrub all its data again: the current pass and
// the next, each with a one-second pause and 1,000 log entries per second.
func (r *run) scrubWait(ctx context.Context, node int) time.Duration {
	c, err := r.fleet.Status(ctx, node)
	if err != nil {
		return unusedWait // it has already found the corruption
	}
	return unusedWait + 2*time.Duration(c.Applied)*time.Second/1000 //nolint:gosec // entries of a short run
}

// victim is a node's state before its data is corrupted.
type victim struct {
	node        int
	raftID      string
	quarantined []string // directories that it had already quarantined
}

func (r *run) victim(ctx context.Context, node int) (victim, error) {
	m, err := r.memberOf(ctx, node, "")
	if err != nil {
		return victim{}, &unhealthyError{err}
	}
	quarantined, err := r.quarantineDirs(node)
	return victim{node, m.RaftID, quarantined}, err
}

// quarantineDirs returns the directories that a node has quarantined.
func (r *run) quarantineDirs(node int) ([]string, error) {
	return filepath.Glob(filepath.Join(r.fleet.DataDir(node), quarantinePrefix+"*"))
}

// isCorrupt reports whether "treenode inspect" finds corruption in a stopped node's directory.
func (r *run) isCorrupt(ctx context.Context, node int) (bool, error) {
	i, err := r.inspect(ctx, r.fleet.DataDir(node))
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return true, nil // it cannot even open the directory
	}
	return len(i.Damage) > 0, err
}

var errNotFound = errors.New("the node has not detected the corruption")

// awaitRebuild waits until a corrupted node has quarantined its directory unaided and votes as a new
// server, and records the outcome in b. Corruption of unused data may go unnoticed, which is recorded
// too.
func (r *run) awaitRebuild(ctx context.Context, b *injection, v victim, w corruption) error {
	if w.file == "" {
		return nil
	}
	quarantineDir, ended := "", false
	watch := unusedWait
	if w.up {
		watch = r.scrubWait(ctx, v.node)
	}
	deadline := time.Now().Add(watch)
	err := stage.Until(ctx, rebuildBounds.catchUp, func() error {
		if ended = !r.fleet.Running(v.node); ended {
			return nil
		}
		gone := r.snapshotDeleted(v.node, w) // check this first: quarantining also removes the file
		all, err := r.quarantineDirs(v.node)
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(dir string) bool { return slices.Contains(v.quarantined, dir) })
		switch {
		case len(all) > 0:
			quarantineDir = all[0]
			return r.checkReplaced(ctx, v)
		case w.up && gone:
			return nil
		case w.used || time.Now().Before(deadline):
			return errNotFound
		}
		return r.fleet.WaitHealthy(ctx, time.Millisecond)
	})
	name := r.fleet.Name(v.node)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case ended:
		return &unhealthyError{fmt.Errorf("%s exited because of corruption (%s): %s", name, w.what, lastLine(r.fleet.LogTail(v.node)))}
	case err != nil:
		return &unhealthyError{fmt.Errorf("%s does not rebuild itself (%s): %w", name, w.what, err)}
	case quarantineDir != "":
		b.What += ", it rebuilt itself"
		return r.checkCorruptionReport(v, w, quarantineDir)
	case r.snapshotDeleted(v.node, w):
		b.What += ", which was deleted before it was read"
		return nil
	case w.up:
		return r.checkUndetected(ctx, b, v, w, watch)
	}
	b.What += ", in unused data: the node kept running"
	return nil
}

// snapshotDeleted reports whether the corrupted file belonged to a snapshot that has since been
// replaced.
func (r *run) snapshotDeleted(node int, w corruption) bool {
	_, err := os.Stat(filepath.Join(r.fleet.DataDir(node), w.file))
	return isSnapshot(w.file) && errors.Is(err, os.ErrNotExist)
}

// checkReplaced returns nil once the old server has left the cluster and the new one is a voter.
func (r *run) checkReplaced(ctx context.Context, v victim) error {
	reqCtx, cancel := context.WithTimeout(ctx, stage.RequestTimeout)
	defer cancel()
	c, err := r.fleet.Client.Members(reqCtx)
	if err != nil {
		return err
	}
	m, err := r.memberIn(c.Members, v.node, v.raftID)
	switch {
	case err != nil:
		return err
	case m.Role != "voter" || !m.Healthy:
		return fmt.Errorf("%s is %s, healthy: %v %s", m.RaftID, m.Role, m.Healthy, m.Error)
	}
	for _, m := range c.Members {
		if m.RaftID == v.raftID {
			return fmt.Errorf("%s is still a member", v.raftID)
		}
	}
	return nil
}

// checkCorruptionReport checks that the node reported the right file and index.
func (r *run) checkCorruptionReport(v victim, w corruption, quarantineDir string) error {
	text, err := os.ReadFile(filepath.Join(quarantineDir, markFile))
	var mark struct {
		Path  string `json:"path"`
		Index uint64 `json:"index"`
	}
	if err == nil {
		err = json.Unmarshal(text, &mark)
	}
	if err != nil {
		r.addFinding("corruption not reported", "%s (%s): %v", r.fleet.Name(v.node), w.what, err)
		return nil
	}
	file := filepath.Join(r.fleet.DataDir(v.node), w.file)
	// The node names the log directory if it cannot identify a segment.
	if filepath.Base(file) == sealFile { // a mismatch does not show which of the two files is wrong
		file = filepath.Join(filepath.Dir(file), sealedFile)
	}
	if file != mark.Path && !strings.HasPrefix(file, mark.Path+string(filepath.Separator)) {
		r.addFinding("corruption misreported", "%s: %s is corrupt (%s), but %s was quarantined for %s", r.fleet.Name(v.node), file, w.what, quarantineDir, mark.Path)
	}
	// A corrupt entry found while opening the log invalidates its whole batch.
	if w.index != 0 && mark.Index != w.index && (w.up || mark.Index > w.index) {
		r.addFinding("corruption misreported", "%s: index %d is corrupt (%s), but %s was quarantined for index %d", r.fleet.Name(v.node), w.index, w.what, quarantineDir, mark.Index)
	}
	return nil
}

// checkUndetected runs "treenode inspect" to see whether the running node missed real corruption.
func (r *run) checkUndetected(ctx context.Context, b *injection, v victim, w corruption, deadline time.Duration) error {
	if err := r.fleet.Kill(v.node); err != nil {
		return err
	}
	found, err := r.isCorrupt(ctx, v.node)
	if err != nil {
		return err
	}
	if err := r.start(v.node); err != nil {
		return err
	}
	if !found {
		b.What += ", in unused data: the node kept running"
		return nil
	}
	r.addFinding("corruption not detected", "%s (%s) kept running for %v; treenode inspect detects the corruption", r.fleet.Name(v.node), w.what, deadline)
	w.up, w.used = false, true
	return r.awaitRebuild(ctx, b, v, w)
}
