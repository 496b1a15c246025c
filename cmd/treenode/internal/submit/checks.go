package submit

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
)

// This file shares the checks of machines between a user's jobs, so that a sweep checks each machine once. Each
// check is a file in the user's cache directory. Errors are ignored: without the file, a job checks by itself.

const (
	// A success is remembered for longer than a problem, which the user may be about to fix.
	rememberSuccess = 5 * time.Minute
	rememberProblem = time.Minute
	// lockInterval is how often a job looks whether another one has finished its check.
	lockInterval = 50 * time.Millisecond
)

// check is the outcome of the latest exchange with a machine.
type check struct {
	At             time.Time
	Problem        *problem
	KillsProcesses bool
}

// checkFile returns the path of a machine's check, or "" if the user has no cache directory.
func (f *Fleet) checkFile(m *machine) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	here, _ := os.Hostname() // the directory may be shared
	key := sha256.Sum256(fmt.Appendf(nil, "%q", append(f.sharedDirs(), here, f.cluster(), f.Self.User, m.name, m.uuid, strconv.FormatBool(f.Recorded))))
	return filepath.Join(cache, "treenode", "submit", fmt.Sprintf("%x", key[:16]))
}

// readCheck returns a check, and whether it is recent enough. A problem must be no older than problemAge.
func readCheck(path string, problemAge time.Duration) (c check, ok bool) {
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &c) != nil {
		return check{}, false
	}
	maxAge := rememberSuccess
	if c.Problem != nil {
		maxAge = problemAge
	}
	return c, time.Since(c.At).Abs() < maxAge
}

func writeCheck(path string, c check) {
	if text, err := json.Marshal(c); err == nil {
		_ = os.WriteFile(path, text, 0o600)
	}
}

// check returns a recent check of a machine, or makes one.
func (f *Fleet) check(ctx context.Context, m *machine, problemAge time.Duration) check {
	if f.isLocal(m) {
		return check{KillsProcesses: f.Self.KillsProcesses}
	}
	path := f.checkFile(m)
	if c, ok := readCheck(path, problemAge); ok {
		return c
	}
	defer lockCheck(ctx, path)()
	if c, ok := readCheck(path, problemAge); ok {
		return c
	}
	attempt, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	them, _, p := f.exchange(attempt, m, nil)
	c := check{At: time.Now(), Problem: p, KillsProcesses: them.KillsProcesses}
	if ctx.Err() == nil {
		writeCheck(path, c)
		removeOldChecks(filepath.Dir(path))
	}
	return c
}

// lockCheck waits for another job's check of the same machine, for as long as that can take.
func lockCheck(ctx context.Context, path string) (unlock func()) {
	if path == "" || os.MkdirAll(filepath.Dir(path), 0o700) != nil {
		return func() {}
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout+2*exitDelay)
	defer cancel()
	for {
		// A call that blocks would occupy a thread.
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) || !lifecycle.Pause(ctx, lockInterval) {
			return func() { _ = file.Close() }
		}
	}
}

func removeOldChecks(dir string) {
	if !filepath.IsAbs(dir) {
		return
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > 2*rememberSuccess {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
