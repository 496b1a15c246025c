package devicelock

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// minDescriptor is above the descriptors that shells and scripts use by number.
const minDescriptor = 100

// ErrNoLocks means that the machine has no locks.
var ErrNoLocks = errors.New("this machine has no lock files for its devices")

// Device is a job's share of one device, or of a provider's CPUs or memory.
type Device struct {
	Provider string // UUID
	// Claim is the UUID of the consumer that has the share, if any.
	Claim string
	// Class is empty for a device. Otherwise it is the class of which the job has an amount.
	Class string
	// The job has Amount of the device's Capacity. Capacity is above 1 if an allocation ratio
	// lets jobs share the device. The lock is exclusive unless Amount is less than Capacity.
	Amount, Capacity int64
}

func (d Device) shared() bool { return d.Amount < d.Capacity }

// Pooled reports whether the share is an amount of CPUs or memory, rather than a device.
func (d Device) Pooled() bool { return d.Class != "" }

// Locks are the locks of some devices. Commands that this process starts inherit them.
type Locks struct {
	dir         Dir
	devices     []Device
	descriptors []int
	missing     []Device
}

// Locks opens the locks of devices, but does not take them. It returns ErrNoLocks if the machine
// has none. It skips devices without a lock that this user can open; see Missing.
func (d Dir) Locks(devices []Device) (*Locks, error) {
	if _, err := os.Stat(d.path(disabledFile)); err == nil {
		return nil, ErrNoLocks
	}
	if _, err := os.Stat(d.path(locksDir)); errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoLocks
	}
	l := &Locks{dir: d}
	for _, device := range devices {
		descriptor, err := openLock(d.path(locksDir, device.Provider))
		switch {
		case err == nil:
			l.devices, l.descriptors = append(l.devices, device), append(l.descriptors, descriptor)
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission), errors.Is(err, unix.EROFS):
			l.missing = append(l.missing, device) // the agent has not seen the provider
		default:
			l.Close()
			return nil, err
		}
	}
	return l, nil
}

// Missing reports whether a provider is one of the devices and has no lock.
func (l *Locks) Missing(provider string) bool {
	return slices.ContainsFunc(l.missing, func(d Device) bool { return d.Provider == provider && !d.Pooled() })
}

func openLock(path string) (int, error) {
	first, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) { // try to create it, in case this user may write to the directory
		if err := createFile(path); err != nil {
			return 0, err
		}
		first, err = unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	defer unix.Close(first) //nolint:errcheck // it was only read
	// The copy stays open across exec.
	high, err := unix.FcntlInt(uintptr(first), unix.F_DUPFD, minDescriptor)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return high, nil
}

// TryLock takes all locks or none, without waiting. It returns the devices whose locks are busy.
func (l *Locks) TryLock() (busy []Device, err error) {
	for i, device := range l.devices {
		locked, err := tryLock(l.descriptors[i], device)
		if err != nil {
			l.Unlock()
			return nil, fmt.Errorf("%s: %w", l.dir.path(locksDir, device.Provider), err)
		}
		if !locked {
			busy = append(busy, device)
		}
	}
	if len(busy) > 0 {
		l.Unlock()
	}
	return busy, nil
}

func tryLock(descriptor int, device Device) (bool, error) {
	if device.Pooled() {
		return lockAmount(descriptor, device)
	}
	how := unix.LOCK_EX
	if device.shared() {
		how = unix.LOCK_SH
	}
	switch err := unix.Flock(descriptor, how|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		return false, nil
	case err != nil:
		return false, err
	case !device.shared():
		return true, nil
	case device == JobMark:
		recordParent(descriptor)
	}
	if alone, err := lockTurn(descriptor, device); err != nil || !alone {
		return false, err
	}
	return lockSlots(descriptor, device)
}

// Busy returns the devices whose locks can't be taken now.
func (d Dir) Busy(devices []Device) ([]Device, error) {
	l, err := d.Locks(devices)
	if errors.Is(err, ErrNoLocks) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer l.Close()
	defer l.Unlock()
	return l.TryLock()
}

// Descriptors returns the descriptors of the locks.
func (l *Locks) Descriptors() []int { return l.descriptors }

// Unlock releases the locks, also for every process that inherited them.
func (l *Locks) Unlock() {
	for i, descriptor := range l.descriptors {
		if d := l.devices[i]; d.shared() || d.Pooled() {
			unlockSlots(descriptor)
		}
		_ = unix.Flock(descriptor, unix.LOCK_UN) // fails only for a bad descriptor
	}
}

// Close closes this process's descriptors. Processes that inherited the locks keep them.
func (l *Locks) Close() {
	for _, descriptor := range l.descriptors {
		_ = unix.Close(descriptor) // nothing was written
	}
	l.devices, l.descriptors = nil, nil
}
