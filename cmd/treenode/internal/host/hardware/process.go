package hardware

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"os/user"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/treenode/treenode/cmd/treenode/internal/host/proc"
	"github.com/treenode/treenode/internal/gpu"
)

const (
	// maxNameRunes limits the names of users and programs, which end up in cordons.
	maxNameRunes = 64
	// getentTimeout limits the wait for a directory service such as LDAP.
	getentTimeout = time.Second
)

// processStatus returns the fields of /proc/PID/status, or nil if the process has
// exited or is hidden.
func (r Root) processStatus(pid int) map[string]string {
	text, err := r.read(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil && r != "/" { // nvidia-smi reports the processes of the real machine
		return Root("/").processStatus(pid)
	}
	fields := proc.Fields(text)
	// A zombie with other threads left may still hold its GPU.
	exited := strings.HasPrefix(fields["State"], "Z") && fields["Threads"] == "1"
	if err != nil || exited {
		return nil
	}
	return fields
}

// Running reports whether a process is visible and has not exited.
func (r Root) Running(pid int) bool { return r.processStatus(pid) != nil }

// Root returns the directory from which the machine was read.
func (m *Machine) Root() Root { return cmp.Or(m.root, "/") }

// describeProcess adds the user to what a driver reports. The program is the driver's
// name for it, or else the kernel's.
func (r Root) describeProcess(pid int, program string, memoryMiB int64) gpu.Process {
	status := r.processStatus(pid)
	if program = programPath(program, status["Name"]); program == "" || program == "N/A" || program[0] == '[' { // "[Not Found]"
		program = status["Name"]
	} else {
		program = path.Base(program)
	}
	p := gpu.Process{PID: pid, Program: printableName(program), MemoryMiB: memoryMiB}
	if ids := strings.Fields(status["Uid"]); len(ids) > 0 {
		p.User = printableName(UserName(ids[0]))
	}
	return p
}

// programPath returns a driver's name for a process without the arguments, which may hold secrets. A blank
// can also be a part of the path. The kernel's name for the process tells, unless the process has changed it.
// An absolute path is then taken to extend to the last slash before anything that looks like an argument.
func programPath(name, kernelName string) string {
	words := strings.Fields(name)
	if len(words) == 0 {
		return ""
	}
	end, extends := 1, path.IsAbs(words[0])
	for i, word := range words {
		candidate := strings.Join(words[:i+1], " ")
		if i > 0 && strings.ContainsAny(word[:1], "/.") {
			break
		}
		if base := path.Base(candidate); base[:min(len(base), kernelNameBytes)] == kernelName {
			return candidate
		}
		if i > 0 && (word[0] == '-' || strings.ContainsAny(word, "=:")) {
			extends = false
		}
		if extends && strings.Contains(word, "/") {
			end = i + 1
		}
	}
	return strings.Join(words[:end], " ")
}

func printableName(name string) string {
	return fmt.Sprintf("%.*s", maxNameRunes, strings.Map(func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return '?'
	}, name))
}

// userNames caches the names that getent has found, by user ID.
var userNames sync.Map

// UserName returns a user's name, or else the ID. A static binary reads only
// /etc/passwd, so getent finds the users of a directory service.
func UserName(id string) string {
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	if name, ok := userNames.Load(id); ok {
		return fmt.Sprint(name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), getentTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "getent", "passwd", id) //nolint:gosec // the kernel's number
	cmd.WaitDelay = getentTimeout
	out, _ := cmd.Output() // there is none if the user is unknown
	name, _, _ := strings.Cut(string(out), ":")
	if name != "" {
		userNames.Store(id, name)
	}
	return cmp.Or(name, id)
}

func sortedByPID(list []gpu.Process) []gpu.Process {
	slices.SortFunc(list, func(a, b gpu.Process) int { return cmp.Compare(a.PID, b.PID) })
	return list
}

// Process describes a running process.
type Process struct {
	gpu.Process
	Parent int
	// OwnPID is the PID that the process itself sees, which differs in a container.
	OwnPID int
	// Started is zero if it is unknown.
	Started time.Time
}

// clockTick is the unit of times in /proc. Linux has the same on all architectures that Go supports.
const clockTick = 10 * time.Millisecond

// Process returns a process, unless it is hidden or has exited.
func (r Root) Process(pid int) (Process, bool) {
	status := r.processStatus(pid)
	if status == nil {
		return Process{}, false
	}
	p := Process{Process: r.describeProcess(pid, "", 0), OwnPID: pid, Started: r.Started(pid)}
	p.Parent, _ = strconv.Atoi(status["PPid"]) // 0 if it is unknown
	if pids := strings.Fields(status["NSpid"]); len(pids) > 1 {
		p.OwnPID, _ = strconv.Atoi(pids[len(pids)-1])
	}
	return p, true
}

// Started returns when a process started, or the zero time if that is unknown.
func (r Root) Started(pid int) time.Time {
	text, err := r.read(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil && r != "/" { // as in processStatus
		return Root("/").Started(pid)
	}
	stat, ok := proc.ParseStat(text)
	uptime, _ := r.text("/proc/uptime")
	var seconds float64
	if _, err := fmt.Sscan(uptime, &seconds); !ok || err != nil {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(stat.Started)*clockTick - time.Duration(seconds*float64(time.Second))) //nolint:gosec // ticks since the boot are far from overflowing
}

// HasArgument reports whether a process has the given argument.
func (r Root) HasArgument(pid int, argument string) bool {
	text, _ := r.text(fmt.Sprintf("/proc/%d/cmdline", pid)) // a hidden process has none
	return strings.Contains(text+"\x00", "\x00"+argument+"\x00")
}
