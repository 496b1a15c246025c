package enforce

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
)

// This file distinguishes a job's GPUs from the other GPUs, and finds the GPUs that a process has open.

// access describes the GPUs of a confined job by their minor numbers.
type access struct {
	Own, Others []int
	// Renumbered is set if the job selects its GPUs by indices, which count from 0.
	Renumbered bool
}

// probeAccess asks the kernel which GPUs the filter of this process allows. It
// opens no GPU, because that could take seconds.
func probeAccess() (a access) {
	files, _ := filepath.Glob("/dev/nvidia[0-9]*") // the pattern is valid
	for _, file := range files {
		minor, ok := minorOf(file)
		if !ok {
			continue
		}
		switch err := unix.Access(file, unix.R_OK|unix.W_OK); {
		case err == nil:
			a.Own = append(a.Own, minor)
		case errors.Is(err, syscall.EPERM):
			a.Others = append(a.Others, minor)
		}
	}
	return a
}

// minorOf returns the minor number in the name of a GPU's device file.
func minorOf(file string) (int, bool) {
	number, isNVIDIA := strings.CutPrefix(file, "/dev/nvidia")
	minor, err := strconv.Atoi(number)
	return minor, isNVIDIA && err == nil
}

// openGPUs returns the minor numbers of the GPUs that a process has open, or none if the process has another user ID. It reads
// only the names of the files, so a file server that hangs cannot block it.
func openGPUs(pid int) (minors []int) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	descriptors, _ := os.ReadDir(dir) // the process may have exited
	for _, fd := range descriptors {
		file, _ := os.Readlink(path.Join(dir, fd.Name())) // the descriptor may have been closed
		if minor, ok := minorOf(file); ok {
			minors = append(minors, minor)
		}
	}
	return minors
}

// misused returns another job's GPU on which a process with the given open GPUs would compute. CUDA may open all cards
// that it can, so it is not enough that another card is open. The job's indices must select that card outside the scope,
// or the process must have none of the job's own GPUs open. cards lists the machine's cards, in the order of their indices.
func (a access) misused(open []int, cards func() []hardware.NVIDIACard) (minor int, found bool) {
	others := slices.DeleteFunc(slices.Clone(open), func(m int) bool { return !slices.Contains(a.Others, m) })
	if len(others) == 0 || len(a.Own) == 0 {
		return 0, false
	}
	if a.Renumbered {
		for index, card := range cards() {
			if index < len(a.Own) && slices.Contains(others, card.Minor) {
				return card.Minor, true
			}
		}
	}
	hasOwn := slices.ContainsFunc(open, func(m int) bool { return slices.Contains(a.Own, m) })
	return others[0], !hasOwn
}
