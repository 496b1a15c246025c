package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// sleep is a precise time.Sleep, which in an idle process is up to a millisecond late.
func sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	end := time.Now().Add(d)
	if fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC); err == nil {
		timer := os.NewFile(uintptr(fd), "timer")
		if unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil) == nil {
			_, _ = timer.Read(make([]byte, 8))
		}
		_ = timer.Close()
	}
	time.Sleep(time.Until(end)) // in case the timer failed
}

// startWithSlowFlushes starts cmd, and delays each of its fsync and fdatasync calls. It uses
// seccomp_unotify(2), which unlike tracing does not slow other system calls or signals.
func startWithSlowFlushes(cmd *exec.Cmd, delay time.Duration) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine gets the thread's filter
		listener, err := interceptFlushes()
		if err != nil {
			started <- fmt.Errorf("-flush needs seccomp of Linux 5.19 or later: %w", err)
			return
		}
		go delayFlushes(listener, delay)
		started <- cmd.Start()
	}()
	return <-started
}

// interceptFlushes makes the flushes of this thread and its children wait for a response on the
// returned descriptor.
func interceptFlushes() (listener uintptr, err error) {
	rules := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 1},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	//nolint:gosec // the kernel's interface
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(rules)), Filter: &rules[0]})))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}

// notification is struct seccomp_notif.
type notification struct {
	ID uint64
	_  [72]byte
}

// response is struct seccomp_notif_resp.
type response struct {
	ID    uint64
	_     [12]byte
	Flags uint32
}

// delayFlushes lets each intercepted flush continue after delay, until no process has the filter.
// If it fails, so do the flushes, and the measurement with them.
func delayFlushes(listener uintptr, delay time.Duration) {
	var pending sync.WaitGroup
	defer func() {
		pending.Wait()
		_ = unix.Close(int(listener))
	}()
	for {
		fds := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}} //nolint:gosec // a descriptor
		if _, err := unix.Poll(fds, -1); errors.Is(err, unix.EINTR) {
			continue
		}
		if fds[0].Revents&(unix.POLLIN|unix.POLLERR) == 0 {
			return
		}
		var flush notification
		//nolint:gosec // the kernel's interface
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&flush))); errno != 0 {
			continue // a signal has interrupted the flush, which will be repeated
		}
		pending.Go(func() {
			sleep(delay)
			resume := response{ID: flush.ID, Flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			for errno := unix.EINTR; errno == unix.EINTR; { // any other error means that the process has ended
				//nolint:gosec // the kernel's interface
				_, _, errno = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&resume)))
			}
		})
	}
}
