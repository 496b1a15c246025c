package devicelock

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// HeldByJob reports whether the process that took a provider's lock is still running.
// That process supervises a job. It returns false if only orphans have inherited the
// lock. It does not touch the lock.
func (d Dir) HeldByJob(provider string) bool {
	var stat unix.Stat_t
	if unix.Stat(d.path(locksDir, provider), &stat) != nil {
		return false
	}
	locks, err := os.ReadFile("/proc/locks")
	if err != nil {
		return false
	}
	// Only the inode is compared: some file systems report another device here than to stat.
	inode := ":" + strconv.FormatUint(stat.Ino, 10)
	for line := range strings.Lines(string(locks)) {
		// 1: FLOCK  ADVISORY  WRITE 4711 00:19:1234 0 EOF
		if f := strings.Fields(line); len(f) > 5 && f[1] == "FLOCK" && strings.HasSuffix(f[5], inode) && isRunning(f[4]) {
			return true
		}
	}
	return false
}

// isRunning reports whether a process exists and is not a zombie.
func isRunning(pid string) bool {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	return err == nil && !strings.Contains(string(status), "\nState:\tZ")
}
