package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

// childVar makes this test binary run fullDisk in its working directory.
const childVar = "LOGSTORE_TEST_FULL_DISK"

func TestMain(m *testing.M) {
	if os.Getenv(childVar) != "" {
		os.Exit(fullDisk("raft.db"))
	}
	os.Exit(m.Run())
}

// TestFullDisk runs in a child process, because the file size limit that simulates
// a full disk applies to the whole process.
func TestFullDisk(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), childVar+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("all as it should be")) {
		t.Fatalf("the child ended with %v, want it to report success; output:\n%s", err, out)
	}
	t.Logf("%s", out)
}

func fullDisk(path string) int {
	complain := func(args ...any) int {
		fmt.Fprintln(os.Stdout, "unexpected:", args)
		return 1
	}
	limit := func(size int64) error {
		return syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: uint64(size), Max: 1 << 40})
	}
	signal.Ignore(syscall.SIGXFSZ)
	if err := limit(0); err != nil {
		return complain(err)
	}
	var open *OpenError
	_, err := openForTest(path, Options{})
	if !errors.As(err, &open) || !strings.Contains(err.Error(), path) {
		return complain(err)
	}
	fmt.Fprintln(os.Stdout, err)

	if err := limit(1 << 40); err != nil {
		return complain(err)
	}
	var reported failures
	s, err := openForTest(path, Options{OnFailure: reported.add})
	if err != nil {
		return complain(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return complain(err)
	}
	if err := limit(info.Size()); err != nil {
		return complain(err)
	}
	stored := uint64(0)
	for err == nil {
		l := makeLogs(stored+1, 1)
		l[0].Data = make([]byte, 10_000)
		if err = s.StoreLogs(l); err == nil {
			stored++
		}
	}
	if _, ok := errors.AsType[*WriteError](err); !ok || len(reported.all()) != 1 {
		return complain(err)
	}
	fmt.Fprintln(os.Stdout, err)
	if err := limit(1 << 40); err != nil {
		return complain(err)
	}
	if again := s.StoreLogs(makeLogs(stored+1, 1)); again != err { //nolint:errorlint // it must be the identical error
		return complain(again)
	}
	if err := s.Close(); err != nil {
		return complain(err)
	}
	// Nothing that was acknowledged is lost.
	s, err = openForTest(path, Options{ScrubPerSecond: 1e9})
	if err != nil {
		return complain(err)
	}
	if first, last := s.Range(); last < stored || stored > 0 && first != 1 {
		return complain(errors.New("acknowledged entries are missing"))
	}
	fmt.Fprintln(os.Stdout, "all as it should be")
	return 0
}

// TestNoPermission runs as another user, because root can write anywhere. The file
// system user ID is per thread, so other tests are not affected.
func TestNoPermission(t *testing.T) {
	dir, err := os.MkdirTemp("", "logstore")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	readOnly := filepath.Join(dir, "read-only")
	if err := errors.Join(os.Mkdir(readOnly, 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	foreign := filepath.Join(dir, "foreign.db")
	mustClose(t, mustOpen(t, foreign, Options{}))
	if os.Getuid() != 0 {
		if err := errors.Join(os.Chmod(readOnly, 0o555), os.Chmod(foreign, 0)); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{filepath.Join(readOnly, "raft.db"), foreign} {
		err := asNobody(t, func() error { _, err := openForTest(path, Options{}); return err })
		if _, ok := errors.AsType[*OpenError](err); !ok || !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), path) {
			t.Errorf("got %v", err)
		}
	}
}

// asNobody runs f on a thread with the file permissions of an unprivileged user, if
// this process is root.
func asNobody(t *testing.T, f func() error) error {
	if os.Getuid() != 0 {
		return f()
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETFSUID, 65534, 0, 0); errno != 0 {
			t.Errorf("setfsuid failed: %v", errno)
		}
		result <- f()
	}()
	return <-result
}

func TestScrubWithoutFileDescriptorsFindsNoCorruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failure error
		s := mustOpen(t, dbPath(t), Options{Engine: EngineWAL, OnFailure: func(err error) { failure = err }})
		mustStore(t, s, makeLogs(1, 10)...)
		var limit syscall.Rlimit
		if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}); err != nil {
			t.Fatal(err)
		}
		err := s.Scrub(t.Context(), nil)
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(err, syscall.EMFILE) || failure != nil {
			t.Errorf("got %v and the failure %v, want EMFILE and no failure", err, failure)
		}
		if err := s.Scrub(t.Context(), nil); err != nil {
			t.Errorf("got %v from the next scrub, want nil", err)
		}
	})
}

// Open must neither use a special file nor change its mode.
func TestCannotOpenSpecialFile(t *testing.T) {
	path := dbPath(t)
	must(t, errors.Join(syscall.Mkfifo(path, 0o600), os.Chmod(path, 0o666)))
	_, err := openForTest(path, Options{})
	if got := wantError[*OpenError](t, "Open()", err); got.Path != path {
		t.Errorf("the error names %s, want %s", got.Path, path)
	}
	info, err := os.Stat(path)
	must(t, err)
	if got := info.Mode().Perm(); got != 0o666 {
		t.Errorf("got the mode %v, want it unchanged", got)
	}
}
