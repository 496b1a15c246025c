//go:build amd64 || arm64

package crashwalk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// action is what a system call does to a file.
type action string

const (
	create action = "create"
	write  action = "write"
	resize action = "resize"
	flush  action = "flush"
	rename action = "rename"
	remove action = "remove"
)

// actions has the system calls with which Go changes files.
var actions = map[uint32]action{
	unix.SYS_OPENAT: create, unix.SYS_MKDIRAT: create,
	unix.SYS_WRITE: write, unix.SYS_PWRITE64: write, unix.SYS_WRITEV: write, unix.SYS_PWRITEV: write, unix.SYS_COPY_FILE_RANGE: write,
	unix.SYS_FALLOCATE: resize, unix.SYS_FTRUNCATE: resize,
	unix.SYS_FSYNC: flush, unix.SYS_FDATASYNC: flush,
	unix.SYS_RENAMEAT: rename, unix.SYS_RENAMEAT2: rename,
	unix.SYS_UNLINKAT: remove,
}

// installFilter makes all threads of this process wait for permission before each call in actions.
// It sends the descriptor that grants permission to socket.
func installFilter(socket int) error {
	const (
		load        = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		ifEqual     = unix.BPF_JMP | unix.BPF_JEQ
		flagsOffset = 32 // of the third argument in struct seccomp_data
	)
	notify := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF}
	allow := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}
	rules := []unix.SockFilter{
		{Code: load},
		{Code: ifEqual, K: unix.SYS_OPENAT, Jf: 4},
		{Code: load, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET, K: unix.O_CREAT, Jf: 1}, notify, allow,
	}
	for number := range actions {
		rules = append(rules, unix.SockFilter{Code: ifEqual, K: number, Jf: 1}, notify)
	}
	rules = append(rules, allow)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	// With the last flag, Go's signals can't restart a call that has been counted.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_TSYNC |
		unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(rules)), Filter: &rules[0]}
	listener, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program))) //nolint:gosec // the kernel's interface
	if errno != 0 {
		return errno
	}
	return unix.Sendmsg(socket, []byte{0}, unix.UnixRights(int(listener)), nil, 0)
}

// receiveListener returns the descriptor that installFilter has sent.
func receiveListener(socket int) (int, error) {
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(socket, make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) == 0 {
		return 0, errors.Join(err, errors.New("the child has installed no seccomp filter"))
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return 0, err
	}
	return fds[0], nil
}

// call is struct seccomp_notif: a system call that waits for permission.
type call struct {
	id        uint64
	thread, _ uint32
	number, _ uint32
	_         uint64
	args      [6]uint64
}

// response is struct seccomp_notif_resp.
type response struct {
	id, _ uint64
	errno int32
	flags uint32
}

func ioctl[T call | response](fd int, request uintptr, arg *T) unix.Errno {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(arg))) //nolint:gosec // the kernel's interface
		if errno != unix.EINTR {
			return errno
		}
	}
}

// superviseCalls passes each call to decide until the process has ended. The call proceeds if decide
// returns 0, and otherwise fails with that error.
func superviseCalls(listener int, decide func(call) unix.Errno) error {
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		if ready[0].Revents&unix.POLLHUP != 0 {
			return nil
		}
		if ready[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var c call
		errno := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, &c)
		if errno == 0 {
			resp := response{id: c.id, errno: -int32(decide(c))}
			if resp.errno == 0 {
				resp.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
			}
			errno = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, &resp)
		}
		if errno != 0 && errno != unix.ENOENT { // ENOENT: the caller was interrupted or killed
			return errno
		}
	}
}

// path returns the file that the call changes. It is empty if the caller has died.
func (c call) path() string {
	switch a := actions[c.number]; {
	case a == create, a == rename, a == remove:
		return c.pathAt(0)
	case c.number == unix.SYS_COPY_FILE_RANGE:
		return c.descriptor(2)
	}
	return c.descriptor(0)
}

// descriptor returns the path of the file descriptor in argument i.
func (c call) descriptor(i int) string {
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", c.thread, c.args[i]))
	return path
}

// pathAt returns the path for a directory's descriptor in argument i, and a name in the next one.
func (c call) pathAt(i int) string {
	name, _, _ := bytes.Cut(c.memory(i+1, unix.PathMax), []byte{0})
	if filepath.IsAbs(string(name)) {
		return string(name)
	}
	return filepath.Join(c.descriptor(i), string(name))
}

// memory returns up to size bytes at the address in argument i.
func (c call) memory(i, size int) []byte {
	b := make([]byte, size)
	local := []unix.Iovec{{Base: &b[0], Len: uint64(size)}}
	n, _ := unix.ProcessVMReadv(int(c.thread), local, []unix.RemoteIovec{{Base: uintptr(c.args[i]), Len: size}}, 0)
	return b[:max(n, 0)]
}
