package stage

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// freezer is a helper process that keeps a file system frozen until its stdin closes. That also happens
// if the driver dies, which matters because a process blocked on a frozen disk cannot be killed.
type freezer struct {
	cmd   *exec.Cmd
	input io.Closer
}

const freezeScript = `fsfreeze --freeze "$0" || exit; echo frozen; cat >/dev/null; fsfreeze --unfreeze "$0"`

func (l *loopDisks) hang(node int) error {
	cmd := exec.Command("sh", "-c", freezeScript, l.mount(node)) //nolint:gosec // this package's own
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return errors.Join(fmt.Errorf("freeze %s: %w", l.mount(node), err), input.Close(), cmd.Wait(), errors.New(stderr.String()))
	}
	l.frozen[node] = &freezer{cmd, input}
	return nil
}

func (l *loopDisks) unhang(node int) error {
	h := l.frozen[node]
	if h == nil {
		return nil
	}
	delete(l.frozen, node)
	return errors.Join(h.input.Close(), h.cmd.Wait())
}

// readOnly injects an ext4 error. With errors=remount-ro, the file system then rejects writes.
func (l *loopDisks) readOnly(node int) error {
	device, err := l.device(node)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("/sys/fs/ext4", filepath.Base(device), "trigger_fs_error"), []byte("injected"), 0)
}

// device returns the loop device of a node's disk.
func (l *loopDisks) device(node int) (string, error) {
	b, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(b)) {
		if device, rest, _ := strings.Cut(line, " "); strings.HasPrefix(rest, l.mount(node)+" ") {
			return device, nil
		}
	}
	return "", fmt.Errorf("%s is not mounted", l.mount(node))
}

// fsckRepaired is fsck's exit code if it repaired all errors.
const fsckRepaired = 1

func (l *loopDisks) repair(node int) error {
	if err := l.unmount(node); err != nil {
		return err
	}
	err := run("", "fsck.ext4", "-p", l.image(node))
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != fsckRepaired) {
		return err
	}
	return l.remount(node)
}

// unmount also waits for the loop device to detach; until then fsck could see a stale image.
func (l *loopDisks) unmount(node int) error {
	device, err := l.device(node)
	if err != nil {
		return err
	}
	if err := run("", "umount", l.mount(node)); err != nil {
		return err
	}
	deadline := time.Now().Add(remountTimeout)
	for {
		b, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "loop/backing_file"))
		if err != nil || strings.TrimSpace(string(b)) != l.image(node) {
			return nil //nolint:nilerr // there is no such file where nothing is attached
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s still has %s", device, l.image(node))
		}
		time.Sleep(remountTimeout / 1000)
	}
}
