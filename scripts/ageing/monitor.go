package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/disk"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/scripts/stage"
)

// auditDir is in a node's data directory.
const auditDir = "audit"

// shortages are parts of the lines that a node logs if it lacks disk or memory. It may recover by itself, so
// that no request fails.
var shortages = []string{"rejects writes until there is free space", "memory is running out", "the node has stopped"}

// checkNodes fails if a node has exited or has been short of disk or memory. It also records the disks' peak.
func (t *trial) checkNodes() error {
	for node := range nodes {
		name := t.cluster.Name(node)
		if node != t.away && !t.cluster.Running(node) {
			return fmt.Errorf("%s has exited; if its log gives no reason, the kernel has killed it for lack of memory", name)
		}
		log, err := t.cluster.Log(node)
		if err != nil {
			return err
		}
		for line := range strings.Lines(log) {
			for _, shortage := range shortages {
				if strings.Contains(line, shortage) {
					return fmt.Errorf("%s has logged: %s", name, strings.TrimSpace(line))
				}
			}
		}
		space, err := disk.SpaceOf(t.cluster.DataDir(node))
		if err != nil {
			return err
		}
		t.peakDisk = max(t.peakDisk, int64(space.Total-space.Free)) //nolint:gosec // a small disk
	}
	return nil
}

// usage holds sizes in bytes, each of the node that uses the most.
type usage struct {
	rounds                                 int
	log, snapshots, audit, directory, heap int64
	peakDisk                               int64 // of the file system, after any round so far
}

func (u usage) String() string {
	return fmt.Sprintf("after %d rounds: data directory %d MiB, log %d MiB, live heap %d MiB", u.rounds, u.directory>>20, u.log>>20, u.heap>>20)
}

func (t *trial) measure(ctx context.Context) (usage, error) {
	u := usage{rounds: t.played, peakDisk: t.peakDisk}
	for node := range nodes {
		for dir, largest := range map[string]*int64{datadir.WALDir: &u.log, datadir.SnapshotDir: &u.snapshots, auditDir: &u.audit, ".": &u.directory} {
			size, err := sizeOf(filepath.Join(t.cluster.DataDir(node), dir))
			if err != nil {
				return u, err
			}
			*largest = max(*largest, size)
		}
		heap, err := liveHeap(ctx, t.profilePorts[node])
		if err != nil {
			return u, fmt.Errorf("the heap of %s: %w", t.cluster.Name(node), err)
		}
		u.heap = max(u.heap, heap)
	}
	return u, nil
}

// sizeOf returns the size of the files below dir.
func sizeOf(dir string) (size int64, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist) && path != dir: // the node has just removed it
			return nil
		case err != nil:
			return err
		}
		size += info.Size()
		return nil
	})
	return size, err
}

// liveHeap makes a node collect its garbage, and returns the bytes that remain.
func liveHeap(ctx context.Context, profilePort int) (bytes int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, stage.WaitTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+local.Loopback(profilePort)+"/debug/pprof/heap?gc=1&debug=1", nil)
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if _, err := fmt.Sscanf(lines.Text(), "# HeapAlloc = %d", &bytes); err == nil {
			return bytes, nil
		}
	}
	return 0, errors.Join(fmt.Errorf("got a profile without HeapAlloc, with the status %s", resp.Status), lines.Err())
}

// printTable prints the figures that docs/reference/figures.md summarizes.
func printTable(first, last usage) {
	fmt.Printf("| MiB | after %d rounds | after %d rounds |\n|---|---:|---:|\n", first.rounds, last.rounds)
	row := func(name string, a, b int64) { fmt.Printf("| %s | %d | %d |\n", name, a>>20, b>>20) }
	row("data directory", first.directory, last.directory)
	row("of that, log", first.log, last.log)
	row("of that, snapshots", first.snapshots, last.snapshots)
	row("of that, audit log", first.audit, last.audit)
	row("most disk in use so far", first.peakDisk, last.peakDisk)
	row("live heap", first.heap, last.heap)
}
