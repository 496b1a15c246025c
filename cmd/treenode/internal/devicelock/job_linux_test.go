package devicelock

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// flock(1) takes the lock and exits, which leaves this process as an orphan that has inherited it.
func TestOrphanIsNoJob(t *testing.T) {
	d := newDir(t)
	locks, _ := open(t, d, exclusiveCard)
	if !d.HeldByJob(cardUUID) || d.HeldByJob(hostUUID) {
		t.Error("a running job must hold its own lock, and no other")
	}
	locks.Unlock()

	file, err := os.Open(d.path(locksDir, cardUUID))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	locker := exec.Command("flock", "3")
	locker.ExtraFiles = []*os.File{file}
	if err := locker.Start(); err != nil {
		t.Skip(err)
	}
	defer locker.Wait()
	// It stays a zombie, as under a container's PID 1 that does not reap.
	if err := unix.Waitid(unix.P_PID, locker.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != nil {
		t.Fatal(err)
	}
	if busy, err := d.Busy(exclusiveCard); len(busy) != 1 || err != nil || d.HeldByJob(cardUUID) {
		t.Errorf("busy: %v, %v; held by a job: %v", busy, err, d.HeldByJob(cardUUID))
	}
}
