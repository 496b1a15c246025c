package gpu

import (
	"fmt"
	"strconv"
	"strings"
)

// Process is a process that computes on a GPU.
type Process struct {
	PID       int
	User      string // a name or a numeric ID; empty if unknown
	Program   string // empty if unknown
	MemoryMiB int64  // 0 if unknown
}

// FullMemory stands for whatever fills the memory of a GPU, if the driver lists no process that does.
var FullMemory = Process{Program: "memory over half full"}

const (
	unclaimedPrefix = "in use without a claim by "
	fullReason      = "in use without a claim: its memory is over half full"
	unknownUser     = "an unknown user"
	unknownProgram  = "?"
)

// UnclaimedReason describes p as the reason for taking its GPU out of service:
// "in use without a claim by eva (pid 4711, python)". It omits the memory, so the
// reason does not change while the process runs.
func (p Process) UnclaimedReason() string {
	if p == FullMemory {
		return fullReason
	}
	if p.User == "" {
		p.User = unknownUser
	}
	if p.Program == "" {
		p.Program = unknownProgram
	}
	return fmt.Sprintf("%s%s (pid %d, %s)", unclaimedPrefix, p.User, p.PID, p.Program)
}

// ParseUnclaimed reverses UnclaimedReason. The caller must first remove the prefix
// that marks an agent's cordon.
func ParseUnclaimed(reason string) (Process, bool) {
	if reason == fullReason {
		return FullMemory, true
	}
	rest, hasPrefix := strings.CutPrefix(reason, unclaimedPrefix)
	rest, hasSuffix := strings.CutSuffix(rest, ")")
	user, rest, _ := strings.Cut(rest, " (pid ")
	digits, program, _ := strings.Cut(rest, ", ")
	pid, err := strconv.Atoi(digits)
	if !hasPrefix || !hasSuffix || err != nil {
		return Process{}, false
	}
	if user == unknownUser {
		user = ""
	}
	if program == unknownProgram {
		program = ""
	}
	return Process{PID: pid, User: user, Program: program}, true
}
