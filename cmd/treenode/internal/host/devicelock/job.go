package devicelock

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// JobMark is a lock that every job on the machine holds besides those of its devices, so that the agent
// also finds jobs without a device. It is never busy.
var JobMark = Device{Provider: "jobs", Capacity: 1}

// Owner is a running process that has taken locks. Usually it supervises a job.
type Owner struct {
	PID int
	// Providers are the UUIDs of the locked devices, sorted. They do not include JobMark.
	Providers []string
}

// Owners returns the processes that took locks in the directory and are still running, by PID. It
// omits a lock that only orphans have inherited, and processes that are hidden from this one. It does
// not touch the locks. If the machine has more than about 70 locks, a call may miss an owner, so the result must not
// decide whether a job may start.
func (d Dir) Owners() []Owner {
	file, err := os.Open("/proc/locks")
	if err != nil {
		return nil // only Linux has it
	}
	defer file.Close() //nolint:errcheck // it was only read
	// If any process drops a lock between two reads, the kernel may skip another lock. So each read asks for all that the
	// kernel will return at once, which is a page. os.ReadFile would begin with 512 bytes.
	locks, _ := io.ReadAll(bufio.NewReaderSize(file, os.Getpagesize())) // a partial list is still of use
	return d.ownersIn(string(locks))
}

// ownersIn implements Owners for the given content of /proc/locks.
func (d Dir) ownersIn(locks string) []Owner {
	files, _ := os.ReadDir(d.path(locksDir)) // a machine without the directory has no locks
	if d == "" || len(files) == 0 {
		return nil
	}
	byID := map[string]string{} // as /proc/locks writes it
	mounted := mountDevice(d.path(locksDir))
	for _, file := range files {
		var stat unix.Stat_t
		if unix.Stat(d.path(locksDir, file.Name()), &stat) == nil {
			// Some file systems, such as Btrfs, report another device to stat than to /proc/locks.
			for _, device := range []uint64{uint64(stat.Dev), mounted} { //nolint:unconvert // its type depends on the system
				byID[fmt.Sprintf("%02x:%02x:%d", unix.Major(device), unix.Minor(device), stat.Ino)] = file.Name()
			}
		}
	}
	byPID := map[int][]string{}
	for line := range strings.Lines(locks) {
		// 1: FLOCK  ADVISORY  WRITE 4711 00:19:1234 0 EOF
		f := strings.Fields(line)
		if len(f) < 6 || f[1] != "FLOCK" {
			continue
		}
		name, ours := byID[f[5]]
		if pid, err := strconv.Atoi(f[4]); ours && err == nil && isRunning(f[4]) {
			byPID[pid] = append(byPID[pid], name)
		}
	}
	var owners []Owner
	for _, pid := range slices.Sorted(maps.Keys(byPID)) {
		names := slices.Compact(slices.Sorted(slices.Values(byPID[pid])))
		owners = append(owners, Owner{pid, slices.DeleteFunc(names, func(name string) bool { return name == JobMark.Provider })})
	}
	return owners
}

// mountDevice returns the device of the mount that holds a file, or 0 if that is unknown.
func mountDevice(path string) uint64 {
	file, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer file.Close() //nolint:errcheck // it was only read
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", file.Fd()))
	_, id, _ := strings.Cut(string(info), "mnt_id:\t")
	id, _, _ = strings.Cut(id, "\n")
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		// 25 23 0:23 / /run rw - tmpfs tmpfs rw
		var parent, major, minor uint32
		if rest, ok := strings.CutPrefix(line, id+" "); ok {
			if _, err := fmt.Sscanf(rest, "%d %d:%d", &parent, &major, &minor); err == nil {
				return unix.Mkdev(major, minor)
			}
		}
	}
	return 0
}

// isRunning reports whether a process exists and is not a zombie.
func isRunning(pid string) bool {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	return err == nil && !strings.Contains(string(status), "\nState:\tZ")
}
