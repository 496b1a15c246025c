package servecmd

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
)

// memoryShare is how much of the memory that a container or service may have Go takes before it
// collects without regard to speed, in percent. The rest is for what Go does not count.
const memoryShare = 90

// keepWithinMemory has the collector respect the limit of the control group, which the kernel
// enforces by killing the process.
func keepWithinMemory() {
	if most := memoryLimit(os.DirFS("/")); most < math.MaxInt64 {
		debug.SetMemoryLimit(most / 100 * memoryShare)
	}
}

// memoryLimit is the least limit of the process's control group and those above it, in bytes;
// math.MaxInt64 where there is none. Both versions of control groups are known.
func memoryLimit(root fs.FS) int64 {
	least := int64(math.MaxInt64)
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return least
	}
	for line := range strings.Lines(string(groups)) {
		_, group, _ := strings.Cut(strings.TrimSpace(line), ":") // hierarchy:controllers:path
		controllers, group, _ := strings.Cut(group, ":")
		at, file := "sys/fs/cgroup", "memory.max"
		switch {
		case controllers == "":
		case strings.Contains(","+controllers+",", ",memory,"):
			at, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		default:
			continue
		}
		// In a container the group's path may be the host's, and its files be at the top.
		for ; ; group = path.Dir(group) {
			text, err := fs.ReadFile(root, path.Join(at, group, file))
			if err == nil {
				if bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil { // else "max"
					least = min(least, bytes)
				}
			}
			if group == "/" || group == "." || group == "" {
				break
			}
		}
	}
	return least
}
