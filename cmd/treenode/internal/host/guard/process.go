package guard

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/host/proc"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// identity distinguishes a process from later processes that get its PID.
type identity struct {
	pid     int
	started uint64 // in clock ticks since the boot
}

type osProcess struct {
	identity
	parent int
	name   string
	exited bool
	// leadsSession is set if the process has created its session.
	leadsSession bool
	// uids are the real, effective, saved and file system user IDs.
	uids []string
	// namespaced is set if the process has a PID namespace of its own.
	namespaced bool
	// cgroup is the path of the process's cgroup below CgroupRoot, which begins with a slash.
	cgroup string
}

// readProcess describes one process, even if its PID is reused meanwhile: an open directory of /proc stays with its
// process.
func readProcess(pid int) (osProcess, error) {
	dir, err := os.OpenRoot("/proc/" + strconv.Itoa(pid))
	if err != nil {
		return osProcess{}, err
	}
	defer dir.Close() //nolint:errcheck // it was only read
	stat, statErr := dir.ReadFile("stat")
	status, statusErr := dir.ReadFile("status")
	cgroups, cgroupErr := dir.ReadFile("cgroup")
	if err := errors.Join(statErr, statusErr, cgroupErr); err != nil {
		return osProcess{}, err
	}
	s, ok := proc.ParseStat(stat)
	if !ok {
		return osProcess{}, fmt.Errorf("cannot parse the state of process %d", pid)
	}
	fields := proc.Fields(status)
	return osProcess{
		identity: identity{pid, s.Started}, parent: s.Parent, name: s.Name, exited: s.Exited, leadsSession: s.Session == pid,
		uids: strings.Fields(fields["Uid"]), namespaced: len(strings.Fields(fields["NSpid"])) > 1, cgroup: lineAfter(cgroups, "0::"),
	}, nil
}

// lineAfter returns the rest of the first line that has a prefix.
func lineAfter(text []byte, prefix string) string {
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+prefix)
	line, _, _ := strings.Cut(rest, "\n")
	return line
}

// processOf returns a process if it runs, and has no user ID but the given one.
func processOf(pid int, uid uint32) (osProcess, error) {
	p, err := readProcess(pid)
	if err != nil || p.exited || !p.isOf(uid) {
		return osProcess{}, fmt.Errorf("user %d has no process %d", uid, pid)
	}
	return p, nil
}

// isOf reports whether the process has no user ID but the given one.
func (p osProcess) isOf(uid uint32) bool {
	return len(p.uids) > 0 && !slices.ContainsFunc(p.uids, func(id string) bool { return id != fmt.Sprint(uid) })
}

// isGone reports whether a process has certainly exited, so that no job is killed by mistake. A missing directory in
// /proc does not prove that, because the mount option hidepid has the same effect.
func (id identity) isGone() bool {
	p, err := readProcess(id.pid)
	if err != nil {
		return errors.Is(syscall.Kill(id.pid, 0), syscall.ESRCH)
	}
	return p.exited || p.identity != id
}

// isIndependent reports whether the process is a waiter or a submitted job. A script that happens to have such a name
// does not lead a session.
func (p osProcess) isIndependent() bool {
	return p.leadsSession && (p.name == process.WaiterName || p.name == process.SubmittedName)
}

// exemption returns why a process must stay in its cgroup, or "". A move would free it of the limits that its container
// or its service has.
func (p osProcess) exemption(uid uint32) (string, error) {
	if p.namespaced {
		return "it runs in a container", nil
	}
	slice := "/user.slice/" + sliceOf(uid) // the job's scope is below this slice too
	for dir := p.cgroup; len(dir) > 1 && dir != slice && dir != path.Dir(slice); dir = path.Dir(dir) {
		if isJob, _ := path.Match(slice+"/"+scopePattern, dir); isJob {
			continue
		}
		if found, _, err := attached(CgroupRoot + dir); err != nil {
			return "", err
		} else if found {
			return "it runs in " + path.Base(dir) + ", which has a device policy of its own", nil
		}
	}
	return "", nil
}
