package waiter

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file keeps a job from running its stored shell script if a predecessor may have written a new one for it. Such a
// change cannot be told from the user's own edit, so the job runs neither version.

const (
	// maxClockSkew is the allowed difference between the clocks of the cluster and of file servers.
	maxClockSkew = 2 * time.Second
	// submissionTime is how long a loop may take from writing a script until the waiter has stored it.
	submissionTime = 15 * time.Second
)

// scriptChange is a version of a job's shell script other than the stored one.
type scriptChange struct {
	// file is the name that the version would have among the waiter's files.
	file string
	path string
	at   time.Time
}

// checkGeneratedScript returns an error if the job's shell script has changed while a predecessor ran, unless the new version has
// been submitted since. It returns nil if the context ends first.
func (j *waitingJob) checkGeneratedScript(ctx context.Context, c *client.Client) error {
	if j.AfterFile == "" || j.Job.Shell == nil || j.Job.Part > 1 || j.park {
		return nil
	}
	change := j.findScriptChange()
	if change == nil || j.isSubmitted(change) {
		return nil
	}
	orders := OrdersIn(append(OpenOrders().dirs, j.server.dir.Dir)...)
	mayBeGenerated, err := change.mayBeFromPredecessor(j.AfterFile, j.server.dir.Dir, orders, func(ids []string) (list wire.JobList, err error) {
		query := wire.JobQuery{JobSelection: j.owner()}
		query.Jobs = ids
		err = j.outlastOutage(ctx, func() (err error) {
			list, err = c.Jobs(ctx, query)
			return err
		})
		return list, err
	})
	if err != nil {
		return fmt.Errorf("its script has changed, and it is unknown when the jobs before it ran: %w", err)
	}
	if !mayBeGenerated {
		return nil
	}
	for left := min(submissionTime-time.Since(change.at), submissionTime); left > 0; left -= time.Second {
		j.turn.pass()
		if !sleep.For(ctx, time.Second) || j.isSubmitted(change) {
			return nil
		}
	}
	return fmt.Errorf("a job before it may have written its script, which has changed since the submission. Retry it with \"--script present\" to run "+
		"the file as it is now, or with \"--script submitted\". The file is %s", phrase.ShellQuote(string(j.Job.Shell.Path)))
}

// findScriptChange returns nil if the job's shell script is unchanged, or cannot be read.
func (j *waitingJob) findScriptChange() *scriptChange {
	defer dispatch.UseFiles(j.Area)()
	path := string(j.Job.Shell.Path)
	text := ReadScript(path)
	var info unix.Stat_t
	if text == nil || FileName(text) == j.Job.Shell.File || unix.Stat(path, &info) != nil {
		return nil
	}
	return &scriptChange{FileName(text), path, time.Unix(info.Ctim.Unix())} // mv and "cp -p" keep the time of modification
}

// isSubmitted reports whether a version has been submitted since it was written, so that it is meant for another job.
func (j *waitingJob) isSubmitted(change *scriptChange) bool {
	defer dispatch.UseFiles(j.server.dir.path())()
	stored, err := os.Stat(j.server.dir.path(filesDir, change.file))
	return err == nil && !stored.ModTime().Before(change.at.Add(-maxClockSkew))
}

// mayBeFromPredecessor reports whether a job of an Order.AfterFile in dir, or a job before those, may have made the change.
// A job does not generate the script that it runs itself. If a job before it did, it would have been canceled.
func (c *scriptChange) mayBeFromPredecessor(afterFile string, dir Dir, orders Orders, listJobs func(ids []string) (wire.JobList, error)) (bool, error) {
	paths := []string{dir.path(filesDir, afterFile)}
	seen := map[string]bool{afterFile: true} // the jobs of a sweep share their file
	for i := 0; i < len(paths); i++ {
		ids, err := os.ReadFile(paths[i])
		if err != nil {
			return false, err
		}
		list, err := listJobs(strings.Fields(string(ids)))
		if err != nil || len(list.Unknown) > 0 {
			return true, err
		}
		for _, p := range list.Jobs {
			switch o := orders.Find(&p); {
			case c.isAfterEndOf(&p), o != nil && c.isToScriptOf(o):
			case !c.isBeforeStartOf(&p), o == nil && p.After != "":
				return true, nil
			case o != nil && o.AfterFile != "" && !seen[o.AfterFile]:
				seen[o.AfterFile] = true
				paths = append(paths, o.dir.path(filesDir, o.AfterFile))
			}
		}
	}
	return false, nil
}

func (c *scriptChange) isAfterEndOf(p *wire.Job) bool {
	return p.EndedAt != nil && !c.at.Before(p.EndedAt.Add(maxClockSkew))
}

// isBeforeStartOf reports false if the job's first start is unknown, because it has several parts or a restore has undone it.
func (c *scriptChange) isBeforeStartOf(p *wire.Job) bool {
	return p.Part <= 1 && p.StartedAt != nil && !c.at.After(p.StartedAt.Add(-maxClockSkew))
}

// isToScriptOf reports whether the changed file is the shell script of an order, under any path.
func (c *scriptChange) isToScriptOf(o *Order) bool {
	if o.Job.Shell == nil {
		return false
	}
	defer dispatch.UseFiles(o.Area)()
	changed, errChanged := os.Stat(c.path)
	own, errOwn := os.Stat(string(o.Job.Shell.Path))
	return errChanged == nil && errOwn == nil && os.SameFile(changed, own)
}

// ReadScript returns nil for a file that is missing, empty or not a regular file. An earlier job may still write it. Of a file
// that is too large to store, it returns one byte more than the limit.
func ReadScript(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close() //nolint:errcheck // it was only read
	text, err := io.ReadAll(io.LimitReader(file, jobscript.MaxStoredBytes+1))
	if err != nil || len(text) == 0 {
		return nil
	}
	return text
}
