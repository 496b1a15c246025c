package hardware

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"os/user"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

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
	text, err := r.text(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil && r != "/" { // nvidia-smi reports the processes of the real machine
		return Root("/").processStatus(pid)
	}
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, ":")
		fields[key] = strings.TrimSpace(value)
	}
	// A zombie with other threads left may still hold its GPU.
	if err != nil || strings.HasPrefix(fields["State"], "Z") && fields["Threads"] == "1" {
		return nil
	}
	return fields
}

// Running reports whether a process is visible and has not exited.
func (m *Machine) Running(pid int) bool { return cmp.Or(m.root, "/").processStatus(pid) != nil }

// describeProcess adds the user to what a driver reports. The program is the driver's
// name for it, or else the kernel's.
func (r Root) describeProcess(pid int, program string, memoryMiB int64) gpu.Process {
	status := r.processStatus(pid)
	if words := strings.Fields(program); len(words) == 0 || program == "N/A" || program[0] == '[' { // "[Not Found]"
		program = status["Name"]
	} else {
		program = path.Base(words[0]) // arguments may hold secrets
	}
	p := gpu.Process{PID: pid, Program: printableName(program), MemoryMiB: memoryMiB}
	if ids := strings.Fields(status["Uid"]); len(ids) > 0 {
		p.User = printableName(userName(ids[0]))
	}
	return p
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

// userName returns a user's name, or else the ID. A static binary reads only
// /etc/passwd, so getent finds the users of a directory service.
func userName(id string) string {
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
