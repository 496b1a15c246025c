package submit

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Limit is a soft limit, as of "ulimit -S".
type Limit struct {
	Resource int
	Soft     uint64
}

// SoftLimits returns the limits that a child of this process would get.
func SoftLimits(ctx context.Context) (limits []Limit) {
	for _, resource := range []int{
		unix.RLIMIT_AS, unix.RLIMIT_CORE, unix.RLIMIT_CPU, unix.RLIMIT_DATA, unix.RLIMIT_FSIZE, unix.RLIMIT_MEMLOCK, unix.RLIMIT_NPROC, unix.RLIMIT_STACK,
	} {
		var l unix.Rlimit
		if unix.Getrlimit(resource, &l) == nil {
			limits = append(limits, Limit{resource, l.Cur})
		}
	}
	// Go has raised this process's limit on open files, and restores it only in children.
	out, _ := exec.CommandContext(ctx, "/bin/sh", "-c", "ulimit -S -n").Output() // without it, the job gets its machine's limit
	if n, err := strconv.ParseUint(strings.TrimSpace(string(out)), 10, 64); err == nil {
		limits = append(limits, Limit{unix.RLIMIT_NOFILE, n})
	}
	return limits
}

// SetLimits gives this process the soft limits, up to its hard ones.
func SetLimits(limits []Limit) error {
	for _, want := range limits {
		var l unix.Rlimit
		err := unix.Getrlimit(want.Resource, &l)
		if err == nil {
			l.Cur = min(want.Soft, l.Max)
			err = unix.Setrlimit(want.Resource, &l)
		}
		if err != nil {
			return fmt.Errorf("cannot set the resource limit %d: %w", want.Resource, err)
		}
	}
	return nil
}
