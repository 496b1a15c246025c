package dispatch

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

// This file decides on which machines a job with a copy of its project may start.

// Results describes the earlier jobs whose results a job needs.
type Results struct {
	Marks []projectcopy.Mark
	// Machines and Copies are where those jobs ran. An unknown machine is omitted, and an unknown copy is "".
	Machines, Copies []string
}

// RequireResults restricts the job to the machines that can see all the marks in results, and checks which machines can.
// Call it before the job waits.
func (f *Fleet) RequireResults(ctx context.Context, results Results) {
	attempt := f.attempt.Load()
	if len(results.Marks) == 0 && attempt == nil {
		return
	}
	f.results = results
	var marks []string
	for _, m := range results.Marks {
		marks = append(marks, string(m.Project), m.Job)
	}
	key := " " + digest(marks)
	f.needsKey += key
	f.areaKey += key
	f.checkAll(ctx, time.Now(), false)
	if attempt != nil {
		go f.watchAttempt(ctx, attempt.Machine)
	}
}

// inherits reports whether the job runs in a successor's own copy.
func (f *Fleet) inherits() bool { return f.Job.Copy != nil && f.Job.Copy.Suffix != "" }

// resultsError returns an error once it is clear that no machine has all the results, or that they conflict or don't fit.
// The job waits for a machine that could not be asked only if one of the earlier jobs ran there.
func (f *Fleet) resultsError() error {
	if f.inherits() {
		if err := f.refusalError(); err != nil {
			return err
		}
	}
	if len(f.results.Marks) == 0 || f.attempt.Load() != nil { // a machine may lack only the attempt's mark
		return nil
	}
	lacking := false
	for _, m := range f.all() {
		switch p := f.finding(m).Problem; {
		case m.Unfit:
		case p != nil && p.lacksMarks:
			lacking = true
		case p == nil, slices.Contains(f.results.Machines, m.Name):
			return nil
		}
	}
	if !lacking {
		return nil
	}
	where := "other machines"
	if len(f.results.Machines) > 0 {
		where = strings.Join(f.results.Machines, ", ")
	}
	return fmt.Errorf("no machine that the job can use has the results of all jobs before it, which ran in copies on %s. "+
		"Gather the results, and submit the job without --after; or keep all jobs on one machine with --below", where)
}

// Prefer restricts the job to the named machine until the next call, provided that the job can use that machine. It
// reports whether the job had a preference before. An empty name means none.
func (f *Fleet) Prefer(name string) (had bool) {
	m := f.named(name)
	f.mu.Lock()
	defer f.mu.Unlock()
	had = f.preferred != nil
	f.preferred = m
	return had
}

func (f *Fleet) prefersAnother(m *machine) bool {
	f.mu.Lock()
	preferred := f.preferred
	f.mu.Unlock()
	return preferred != nil && preferred != m && !f.avoids(preferred)
}

// checkArchive returns a problem if the submitting machine has lost the archive of the job's copy.
func (f *Fleet) checkArchive() *problem {
	if f.Job.Copy == nil {
		return nil
	}
	if _, err := os.Stat(f.Archive); err != nil {
		return problemf("the submitting machine has lacked the archive of the project (%v)", err)
	}
	return nil
}

// checkCopy returns a reply that says what this machine lacks to run a job from a copy, or an empty reply if it lacks
// nothing. If the request starts the job, checkCopy also creates the log, because this machine may not see the log that
// the waiter has begun.
func (req *request) checkCopy() reply {
	if req.Copy == nil {
		return reply{}
	}
	missing, err := projectcopy.MissingMarks(req.Marks)
	if missing != "" {
		return reply{LacksMarks: missing}
	}
	found := false
	if err == nil {
		found, err = req.Copy.Exists()
	}
	if found && req.Start != nil {
		err = req.Copy.CreateLog(string(req.Start.Log), req.Start.Umask)
	}
	if err != nil {
		return reply{CopyError: err.Error()}
	}
	return reply{LacksCopy: !found && (req.Start != nil || req.Delivers)}
}

// copyProblem returns the problem in a result of checkCopy, or nil.
func (r reply) copyProblem() *problem {
	switch {
	case r.LacksMarks != "":
		return &problem{Text: "it lacks the results of the earlier job " + r.LacksMarks, Scope: scopeNeeds, lacksMarks: true}
	case r.CopyError != "":
		return problemf("%s", r.CopyError).in(scopeNeeds)
	case r.LacksCopy:
		return &problem{Text: "its copy of the project has been removed, and will be sent again", transient: true}
	}
	return nil
}
