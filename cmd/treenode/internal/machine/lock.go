package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// lockEvery is how often a lock that another one has is tried again.
	lockEvery = 100 * time.Millisecond
	// descriptorLeast is above the descriptors that shells and scripts give numbers to.
	descriptorLeast = 100
)

// ErrNoLocks tells that the machine has no locks, or none that this user can take.
var ErrNoLocks = errors.New("this machine has no locks for its devices")

// Locks are the locks of some providers. Commands that this process starts have them, too.
type Locks struct {
	dir         Dir
	providers   []string
	descriptors []int
}

// Locks opens the locks of providers, and takes none yet. The error is ErrNoLocks where the
// machine has none.
func (d Dir) Locks(providers []string) (*Locks, error) {
	if _, err := os.Stat(d.path(offFile)); err == nil {
		return nil, ErrNoLocks
	}
	if _, err := os.Stat(d.path(locksDir)); errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoLocks
	}
	l := &Locks{dir: d, providers: providers}
	for _, id := range providers {
		descriptor, err := openLock(d.path(locksDir, id))
		if err != nil {
			l.Close()
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				return nil, ErrNoLocks // a provider that the agent has not seen yet
			}
			return nil, err
		}
		l.descriptors = append(l.descriptors, descriptor)
	}
	return l, nil
}

func openLock(path string) (int, error) {
	first, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) { // whoever may write there can do what the agent does
		if err := create(path); err != nil {
			return 0, err
		}
		first, err = unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	defer unix.Close(first) //nolint:errcheck // it was only read
	// The copy is not closed when a command is started.
	high, err := unix.FcntlInt(uintptr(first), unix.F_DUPFD, descriptorLeast)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return high, nil
}

// Take takes all locks, and waits for those that others have. Waiting is told who has them,
// again when that changes.
func (l *Locks) Take(ctx context.Context, waiting func(holders string)) error {
	said := ""
	for i := 0; i < len(l.descriptors); {
		err := unix.Flock(l.descriptors[i], unix.LOCK_EX|unix.LOCK_NB)
		switch {
		case err == nil:
			i++
			continue
		case errors.Is(err, unix.EINTR):
			continue
		case !errors.Is(err, unix.EWOULDBLOCK):
			return fmt.Errorf("%s: %w", l.dir.path(locksDir, l.providers[i]), err)
		}
		if now := holders(l.providers[i]); now != said {
			said = now
			waiting(now)
		}
		select {
		case <-time.After(lockEvery):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Descriptors returns the descriptors of the locks.
func (l *Locks) Descriptors() []int { return l.descriptors }

// Close gives up the locks. Commands that have them keep them.
func (l *Locks) Close() {
	for _, d := range l.descriptors {
		_ = unix.Close(d) // nothing was written
	}
	l.descriptors = nil
}
