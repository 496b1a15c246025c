package bench

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/proc"
)

// Machine describes the hardware and software that results depend on.
type Machine struct {
	Cores             int     `json:"cores"`
	CPU               string  `json:"cpu"`
	Kernel            string  `json:"kernel"`
	MemoryBytes       int64   `json:"memory_bytes"`
	FdatasyncMillis   float64 `json:"fdatasync_millis"` // median of appends of 4 KiB
	FdatasyncMeasured string  `json:"fdatasync_measured_in"`
	Go                string  `json:"go"`
	Treenode          string  `json:"treenode"`
}

// ReadMachine describes this machine and measures the sync latency of the disk that holds dir.
func ReadMachine(dir, version string) (Machine, error) {
	flush, err := fdatasync(dir)
	return Machine{
		Cores: runtime.NumCPU(), CPU: readField("/proc/cpuinfo", "model name"), Kernel: firstLine("/proc/sys/kernel/osrelease"),
		MemoryBytes: memory(), FdatasyncMillis: millis(flush), FdatasyncMeasured: dir, Go: runtime.Version(), Treenode: version,
	}, err
}

// readField returns the value of the first "name : value" line in a file, or "unknown".
func readField(path, name string) string {
	text, _ := os.ReadFile(path) // only Linux has it
	return cmp.Or(proc.Fields(text)[name], "unknown")
}

func firstLine(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return "unknown"
	}
	line, _, _ := strings.Cut(string(b), "\n")
	return line
}

func memory() int64 {
	text, _ := os.ReadFile("/proc/meminfo")
	kib, _ := hardware.ParseMemTotal(text) // 0 if it is unknown
	return kib << 10
}

// Limits of the disk measurement.
const (
	flushes     = 200
	flushBudget = 3 * time.Second
)

// fdatasync returns the median time to append and sync 4 KiB.
func fdatasync(dir string) (median time.Duration, err error) {
	f, err := os.CreateTemp(dir, "fdatasync-probe-")
	if err != nil {
		return 0, fmt.Errorf("measuring the disk: %w", err)
	}
	defer func() {
		_ = f.Close()
		if removeErr := os.Remove(f.Name()); err == nil {
			err = removeErr
		}
	}()
	var elapsed []time.Duration
	block := make([]byte, 4096)
	for end := time.Now().Add(flushBudget); len(elapsed) < flushes && (len(elapsed) == 0 || time.Now().Before(end)); {
		start := time.Now()
		if _, err := f.Write(block); err != nil {
			return 0, err
		}
		if err := syncData(f); err != nil {
			return 0, fmt.Errorf("measuring the disk: fdatasync: %w", err)
		}
		elapsed = append(elapsed, time.Since(start))
	}
	slices.Sort(elapsed)
	return elapsed[len(elapsed)/2], nil
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
