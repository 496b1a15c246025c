package stage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

const cgroupRoot = "/sys/fs/cgroup"

// memoryGroups holds the directory of each node's cgroup. It is empty if memory is not limited.
type memoryGroups struct{ dirs []string }

// create makes a cgroup without swap for each node, with either version of cgroups.
func (m *memoryGroups) create(nodes int, bytes int64) error {
	parent := cgroupRoot
	limitFile, swapFile := "memory.max", "memory.swap.max"
	if _, err := os.Stat(filepath.Join(cgroupRoot, "memory", "memory.limit_in_bytes")); err == nil {
		parent = filepath.Join(cgroupRoot, "memory")
		limitFile, swapFile = "memory.limit_in_bytes", "memory.swappiness"
	}
	for range nodes {
		dir, err := os.MkdirTemp(parent, "treenode-stage-")
		if err != nil {
			return &UnsupportedError{Memory, fmt.Sprintf("cannot create a cgroup: %v", err)}
		}
		m.dirs = append(m.dirs, dir)
		if err := os.WriteFile(filepath.Join(dir, limitFile), []byte(strconv.FormatInt(bytes, 10)), 0); err != nil {
			return &UnsupportedError{Memory, fmt.Sprintf("%s gives its cgroups no memory controller: %v", parent, err)}
		}
		swap := filepath.Join(dir, swapFile)
		if _, err := os.Stat(swap); err != nil {
			continue // the kernel has no swap
		}
		if err := os.WriteFile(swap, []byte("0"), 0); err != nil {
			return err
		}
	}
	return nil
}

// wrap returns a command line that runs args in the node's cgroup.
func (m *memoryGroups) wrap(node int, args []string) []string {
	if len(m.dirs) == 0 {
		return args
	}
	return append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, m.dirs[node]}, args...)
}

// close removes the cgroups. Their processes must have exited.
func (m *memoryGroups) close() error {
	var failed error
	for _, dir := range m.dirs {
		failed = errors.Join(failed, os.Remove(dir))
	}
	m.dirs = nil
	return failed
}
