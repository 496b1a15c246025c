package process_test

import (
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/testing/slowtest"
)

// A seccomp filter rejects prctl on the test's thread, as a kernel without subreapers does.
func TestOffspringAreTrackedWithoutSubreapers(t *testing.T) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_PRCTL, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EINVAL)},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread() // never unlocked: the thread ends with the test
	_, _, errno := unix.RawSyscall6(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0, 0)
	if errno == 0 {
		_, _, errno = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))) //nolint:gosec // the call takes a pointer
	}
	if errno != 0 {
		slowtest.Unable(t, "cannot install a seccomp filter: "+errno.Error())
	}
	if _, _, err := process.TrackOffspring(func() []int { return nil }); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
