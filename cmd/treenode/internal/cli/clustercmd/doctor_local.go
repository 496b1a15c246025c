package clustercmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cmd/treenode/internal/node/diskspace"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/diagnosis"
)

// Thresholds for a healthy disk.
const (
	// The latency check makes syncSamples writes of syncBytes, like small appends to the log.
	syncSamples = 100
	syncBytes   = 4096
	// syncWarnLatency and syncFailLatency apply to the 99th percentile. A follower whose sync takes
	// as long as the heartbeat timeout (400 ms) starts an election.
	syncWarnLatency, syncFailLatency = 25 * time.Millisecond, 200 * time.Millisecond
)

// checkDirectory checks the data directory of a node, which may be running.
func checkDirectory(dir string, f *findings) {
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		err = errors.New("it is not a directory")
	}
	if err != nil {
		f.Bad(verdictFail, "directory", dir, fmt.Sprintf("cannot use the data directory: %v", err), "use the --data-dir from the node's configuration")
		return
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		f.Bad(verdictWarn, "directory", dir, fmt.Sprintf("mode %04o: other users can read the cluster's data", mode), "chmod 0700 "+dir)
	} else {
		f.OK("directory", dir, "mode %04o", mode)
	}
	checkFailureMarkers(dir, f)
	checkFreeSpace(dir, f)
	checkSyncLatency(dir, f)
}

// checkFailureMarkers reports the files that a node leaves after divergence or corruption.
func checkFailureMarkers(dir string, f *findings) {
	switch d, err := datadir.ReadDivergence(dir); {
	case err != nil:
		f.Bad(verdictFail, "divergence", dir, "the node halted, and does not start: "+err.Error(), "see docs/operating/disks.md, \"A node that halted\"")
	case d != nil:
		code := fault.Halted
		if d.Agreed == (datadir.Digest{}) {
			code = fault.NoMajority
		}
		f.Bad(verdictFail, "divergence", dir, "the node halted, and does not start: "+d.Error(), diagnosis.Remedy(string(code), d.Error()))
	}
	quarantined, err := filepath.Glob(filepath.Join(dir, "damaged-*"))
	if err == nil && len(quarantined) > 0 {
		found, fix := diagnosis.DescribeQuarantine(baseNames(quarantined), recentCorruptionCauses(dir))
		f.Bad(verdictWarn, "damage", dir, found, fix)
	}
}

func baseNames(paths []string) []string {
	names := make([]string, len(paths))
	for i, path := range paths {
		names[i] = filepath.Base(path)
	}
	return names
}

// recentCorruptionCauses returns the recorded reasons for which the node quarantined data in the
// last day.
func recentCorruptionCauses(dir string) (causes []string) {
	recent, err := datadir.ReadRecentEvents(dir)
	if err != nil {
		return nil
	}
	for _, h := range recent.Events {
		if h.Kind == cluster.RecentCorruption {
			causes = append(causes, h.What)
		}
	}
	return causes
}

func checkFreeSpace(dir string, f *findings) {
	s, err := cluster.SpaceOf(dir)
	if err != nil || s.Total == 0 {
		f.Bad(verdictWarn, "room", dir, fmt.Sprintf("cannot get the free space: %v", err), "check with df")
		return
	}
	free := float64(s.Free) / float64(s.Total)
	found := fmt.Sprintf("%d MiB free, %.0f %%", s.Free>>20, 100*free)
	fix := "free some space, or give the node a larger disk: when space runs low, the node gives up leadership and rejects writes"
	switch {
	case diskspace.IsCritical(s):
		f.Bad(verdictFail, "room", dir, found, fix)
	case diskspace.IsLow(s):
		f.Bad(verdictWarn, "room", dir, found, fix)
	default:
		f.OK("room", dir, "%s", found)
	}
}

// checkSyncLatency measures the latency of a log write on this disk.
func checkSyncLatency(dir string, f *findings) {
	took, err := measureSyncs(dir)
	if err != nil {
		f.Bad(verdictFail, "disk", dir, "cannot write: "+err.Error(), "check whether the disk is read-only or full, and "+
			"run the doctor as the node's user")
		return
	}
	slices.Sort(took)
	median, slow := took[len(took)/2], took[len(took)*99/100-1]
	found := fmt.Sprintf("a flush of 4 KiB takes %v (median), %v (99th percentile)", median.Round(10*time.Microsecond), slow.Round(10*time.Microsecond))
	fix := "every write waits for a flush on a majority of the nodes: use a disk with power-loss protection, and keep other load off it"
	switch {
	case slow > syncFailLatency:
		f.Bad(verdictFail, "disk", dir, found, fix)
	case slow > syncWarnLatency:
		f.Bad(verdictWarn, "disk", dir, found, fix)
	default:
		f.OK("disk", dir, "%s", found)
	}
}

// measureSyncs returns the durations of small synced writes.
func measureSyncs(dir string) (took []time.Duration, err error) {
	file, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return nil, err
	}
	defer func() {
		closed := file.Close()
		if removed := os.Remove(file.Name()); err == nil {
			err = removed
		}
		if err == nil {
			err = closed
		}
	}()
	block := make([]byte, syncBytes)
	for range syncSamples {
		start := time.Now()
		if _, err := file.Write(block); err != nil {
			return nil, err
		}
		if err := file.Sync(); err != nil {
			return nil, err
		}
		took = append(took, time.Since(start))
	}
	return took, nil
}
