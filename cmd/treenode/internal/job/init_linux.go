package job

import (
	"os"
	"strconv"
	"syscall"
)

// Names of the helper processes, as ps shows them. They do not contain "treenode", so that "pkill
// treenode" reaches only the front. The sentinel would mistake that signal for one sent to the process
// group, and the supervisor must survive to end the job.
const (
	supervisorName = "tn-supervisor"
	sentinelName   = "tn-sentinel"
)

// frontLink is the link to the front if this process is a supervisor.
var frontLink *link

// IsSupervisor reports whether this process is the supervisor of a job. If so, os.Args holds the
// front's arguments.
func IsSupervisor() bool { return frontLink != nil }

func init() {
	recordIgnoredSignals()
	if len(os.Args) < 2 {
		return
	}
	switch {
	case os.Args[0] == supervisorName:
		frontLink = becomeSupervisor(os.Args[1])
		args, err := frontLink.receiveArgs()
		if err != nil {
			syscall.Exit(CodeFailed) // the front has died
		}
		os.Args = append(os.Args[:1], args...)
	case os.Args[1] == "run":
		syscall.Exit(Front(os.Args[1:]))
	}
}

// startSupervisor re-executes the program, and returns its PID and the link to it.
func startSupervisor() (int, *link, error) {
	pair, err := socketPair()
	if err != nil {
		return 0, nil, err
	}
	// Pass the socket under its current descriptor number. A fixed number could collide with a
	// descriptor that the caller passes to the command, as make does for its jobserver.
	defer closeDescriptor(pair[1])
	if _, _, errno := syscall.RawSyscall(syscall.SYS_FCNTL, uintptr(pair[1]), syscall.F_SETFD, 0); errno != 0 {
		closeDescriptor(pair[0])
		return 0, nil, os.NewSyscallError("fcntl", errno)
	}
	const self = "/proc/self/exe"                                                       // still this program after an upgrade has replaced its file
	pid, err := syscall.ForkExec(self, []string{supervisorName, strconv.Itoa(pair[1])}, //nolint:gosec // this program
		&syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}})
	if err != nil {
		closeDescriptor(pair[0])
		return 0, nil, &os.PathError{Op: "exec", Path: self, Err: err}
	}
	return pid, &link{fd: pair[0]}, nil
}

// becomeSupervisor names this process and returns its link to the front.
func becomeSupervisor(descriptor string) *link {
	fd, err := strconv.Atoi(descriptor)
	if err != nil {
		syscall.Exit(CodeFailed)
	}
	syscall.CloseOnExec(fd)
	setProcessName(&append([]byte(supervisorName), 0)[0])
	return &link{fd: fd}
}
