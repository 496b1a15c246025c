package dispatch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
)

// This file finds the machines that see a job's files, but do not let its user read or write them.

// access describes the permissions that a job needs. Its methods run on the machine that is checked. They return "" for a nil
// receiver, which the request for a delivery has.
type access struct {
	// UserID is the user's numeric ID on the submitting machine.
	UserID int `json:"UserID"`
	// Log is empty for an attached job.
	Log []byte `json:"Log,omitempty"`
}

func (f *Fleet) access() *access {
	a := &access{UserID: os.Getuid()}
	if f.Caller == nil {
		a.Log = f.Job.Log
	}
	return a
}

// logKey describes the permissions of the job's log, for the key of a finding. A success with /dev/null, with an attached
// job, or with a log that a group may write says nothing about other logs.
func (f *Fleet) logKey() string {
	defer UseFiles(f.Area)()
	var stat unix.Stat_t
	_ = unix.Stat(string(f.access().Log), &stat) // an attached job has no log
	return fmt.Sprint(" ", stat.Dev, stat.Gid, stat.Mode)
}

// checkProbe says why a probe was not found, if a lack of permission is the cause.
func (a *access) checkProbe(probe string) string {
	if _, err := os.Stat(probe); a == nil || !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	return fmt.Sprintf("you may not enter %s there. %s", filepath.Dir(probe), a.remedy())
}

// checkLog says why the job could not write its log, or returns "". It changes no file. createsLog is set if this machine
// would create a missing log and its directories; otherwise the waiter does.
func (a *access) checkLog(createsLog bool) string {
	if a == nil || len(a.Log) == 0 {
		return ""
	}
	path := string(a.Log)
	defer stall.Watch(path, os.Stderr)()
	err := unix.Access(path, unix.W_OK)
	for createsLog && errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		err = unix.Access(path, unix.W_OK)
	}
	if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.EROFS) {
		return ""
	}
	return fmt.Sprintf("you cannot write the log in %s there (%v). %s", filepath.Dir(string(a.Log)), err, a.remedy())
}

// checkOwner explains a failure to use a copy, if one of the paths belongs to the user's ID on the submitting
// machine, and the ID here is another.
func (a *access) checkOwner(paths ...string) string {
	if a == nil || a.UserID == os.Getuid() {
		return ""
	}
	for _, path := range paths {
		var stat unix.Stat_t
		err := unix.Stat(path, &stat)
		if errors.Is(err, fs.ErrPermission) || (err == nil && int(stat.Uid) == a.UserID) {
			return fmt.Sprintf("%s is not yours there. %s", path, a.remedy())
		}
	}
	return ""
}

func (a *access) remedy() string {
	if id := os.Getuid(); id != a.UserID {
		return fmt.Sprintf("Your user ID is %d there, and %d here. A shared directory needs the same ID on all machines: ask your administrator", id, a.UserID)
	}
	return "Check the permissions, and how the directory is exported and mounted"
}
