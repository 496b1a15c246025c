package stage

import (
	"errors"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// openTUN creates a TUN device. Closing the file removes the device and its routes.
func openTUN(netns string) (f *os.File, err error) {
	err = inNamespace(netns, func() error {
		fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		request, err := unix.NewIfreq(tunName)
		if err == nil {
			request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
			err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		}
		if err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		// The runtime can poll the descriptor only after TUNSETIFF.
		f = os.NewFile(uintptr(fd), tunPath)
		// Disable reverse path filtering: the node's address belongs to another device, and routes are
		// asymmetric while they change.
		for _, device := range []string{"all", tunName} {
			path := "/proc/sys/net/ipv4/conf/" + device + "/rp_filter"
			current, err := os.ReadFile(path)
			if err == nil && strings.TrimSpace(string(current)) != "0" {
				err = os.WriteFile(path, []byte("0"), 0)
			}
			if err != nil {
				return errors.Join(err, f.Close())
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// inNamespace runs do on a thread in the given network namespace.
func inNamespace(netns string, do func() error) error {
	done := make(chan error)
	go func() { done <- runOnThreadIn(netns, do) }()
	return <-done
}

func runOnThreadIn(netns string, do func() error) (err error) {
	target, err := os.Open("/run/netns/" + netns)
	if err != nil {
		return err
	}
	defer target.Close() //nolint:errcheck // it was only read
	runtime.LockOSThread()
	originalNS, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer originalNS.Close() //nolint:errcheck // it was only read
	if err := unix.Setns(int(target.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer func() {
		restoreErr := unix.Setns(int(originalNS.Fd()), unix.CLONE_NEWNET)
		if restoreErr == nil {
			runtime.UnlockOSThread()
		} // otherwise the thread exits with the goroutine
		err = errors.Join(err, restoreErr)
	}()
	return do()
}
