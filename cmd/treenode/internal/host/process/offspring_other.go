//go:build !linux

package process

import (
	"os"
	"syscall"
)

// Offspring stands for the processes of a command. Only on Linux does it include the command's descendants.
type Offspring struct{}

// TrackOffspring returns an Offspring, and no attributes.
func TrackOffspring(func() []int) (*Offspring, *syscall.SysProcAttr, error) {
	return &Offspring{}, nil, nil
}

// Signal signals the command, and reports whether it was still running.
func (*Offspring) Signal(command *os.Process, sig syscall.Signal) (running bool) {
	return command.Signal(sig) == nil
}

// Reap does nothing.
func (*Offspring) Reap(*os.Process) {}
