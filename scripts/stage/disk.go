package stage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// plainDisk keeps the nodes' data in ordinary directories and supports no disk faults.
type plainDisk struct{ base string }

func (d plainDisk) can() error {
	return &UnsupportedError{Disk, "the nodes have no file systems of their own"}
}
func (d plainDisk) dir(node int) string {
	return filepath.Join(d.base, fmt.Sprintf("n%d", node+1), "data")
}
func (d plainDisk) powerCut(int) error    { return d.can() }
func (d plainDisk) remount(int) error     { return nil }
func (d plainDisk) fill(int, int64) error { return d.can() }
func (d plainDisk) free(int) error        { return d.can() }
func (d plainDisk) hang(int) error        { return d.can() }
func (d plainDisk) unhang(int) error      { return nil }
func (d plainDisk) readOnly(int) error    { return d.can() }
func (d plainDisk) repair(int) error      { return d.can() }
func (d plainDisk) close() error          { return nil }

// DiskBytes is the size of the image that holds a node's file system. It is sparse.
const DiskBytes = 768 << 20

// loopDisks gives each node a loop-mounted ext4 image.
type loopDisks struct {
	base   string
	nodes  int
	frozen map[int]*freezer
}

// DisksUnsupported returns why nodes cannot have their own file systems here, or "" if they can.
func DisksUnsupported() string {
	if os.Geteuid() != 0 {
		return "loop-mounted file systems need root"
	}
	for _, need := range []struct{ program, debianPackage string }{{"mkfs.ext4", "e2fsprogs"}, {"fsck.ext4", "e2fsprogs"}, {"fsfreeze", "util-linux"}} {
		if _, err := exec.LookPath(need.program); err != nil {
			return fmt.Sprintf("loop-mounted file systems need the program %s (Debian's package %s)", need.program, need.debianPackage)
		}
	}
	return ""
}

func openLoopDisks(base string, nodes int) (*loopDisks, error) {
	l := &loopDisks{base, nodes, map[int]*freezer{}}
	if reason := DisksUnsupported(); reason != "" {
		return nil, &UnsupportedError{Disk, reason}
	}
	for i := range nodes {
		if err := l.create(i); err != nil {
			return nil, errors.Join(err, l.close())
		}
	}
	return l, nil
}

func (l *loopDisks) image(node int) string {
	return filepath.Join(l.base, fmt.Sprintf("n%d.ext4", node+1))
}
func (l *loopDisks) mount(node int) string      { return filepath.Join(l.base, fmt.Sprintf("n%d", node+1)) }
func (l *loopDisks) fillerPath(node int) string { return filepath.Join(l.mount(node), "stuff") }

func (l *loopDisks) create(node int) error {
	if err := os.MkdirAll(l.mount(node), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(l.image(node), nil, 0o600); err != nil {
		return err
	}
	if err := os.Truncate(l.image(node), DiskBytes); err != nil {
		return err
	}
	if err := run("", "mkfs.ext4", "-q", "-F", "-m", "0", l.image(node)); err != nil {
		return err
	}
	return l.remount(node)
}

func (l *loopDisks) can() error          { return nil }
func (l *loopDisks) dir(node int) string { return filepath.Join(l.mount(node), "data") }

// shutdownRequest is EXT4_IOC_SHUTDOWN. noLogFlush skips the journal flush, so unsynced data is lost as
// in a power failure.
const (
	shutdownRequest = 0x8004587d
	noLogFlush      = 2
)

func (l *loopDisks) powerCut(node int) error {
	f, err := os.Open(l.mount(node))
	if err != nil {
		return err
	}
	flag := uint32(noLogFlush)
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), shutdownRequest, uintptr(unsafe.Pointer(&flag))) //nolint:gosec // how ioctl takes it
	if errno != 0 {
		err = fmt.Errorf("shut down the file system %s: %w", l.mount(node), errno)
	}
	return errors.Join(err, f.Close())
}

// remountTimeout limits the wait for other processes to release a disk.
const remountTimeout = 10 * time.Second

// remount mounts the disk again, which replays its journal. While any process still holds the old
// mount, the new mount is the same shut-down file system, so remount retries.
func (l *loopDisks) remount(node int) error {
	deadline := time.Now().Add(remountTimeout)
	for {
		if l.mounted(node) {
			if err := run("", "umount", l.mount(node)); err != nil {
				return err
			}
		}
		if err := run("", "mount", "-o", "loop,errors=remount-ro", l.image(node), l.mount(node)); err != nil {
			return err
		}
		_, err := os.ReadDir(l.mount(node))
		if err == nil {
			err = l.writable(node)
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(remountTimeout / 100)
	}
}

// writable checks that a file can be written and synced on the disk.
func (l *loopDisks) writable(node int) error {
	f, err := os.Create(filepath.Join(l.mount(node), "probe"))
	if err != nil {
		return err
	}
	_, err = f.WriteString("probe")
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

func (l *loopDisks) mounted(node int) bool {
	b, err := os.ReadFile("/proc/self/mounts")
	return err == nil && strings.Contains(string(b), " "+l.mount(node)+" ")
}

func (l *loopDisks) free(node int) error { return os.Remove(l.fillerPath(node)) }

func (l *loopDisks) close() error {
	var failed error
	for i := range l.nodes {
		failed = errors.Join(failed, l.unhang(i))
		if l.mounted(i) {
			failed = errors.Join(failed, run("", "umount", l.mount(i)))
		}
		if err := os.Remove(l.image(i)); err != nil && !errors.Is(err, os.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
