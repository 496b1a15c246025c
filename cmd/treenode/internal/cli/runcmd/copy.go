package runcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file implements --copy for "treenode submit", for "treenode retry", and on the job's machine.

const copyFlag = "copy"

// storeFunc keeps the archive that write produces, as waiter.StoreArchive does.
type storeFunc func(c *projectcopy.Copy, write func(io.Writer) error) error

// takeCopy copies the project around a directory, and tells the user what the copy has. texts are the job's arguments
// and its script.
func takeCopy(ctx context.Context, s *session.Session, dir []byte, texts []string, store storeFunc) (*projectcopy.Snapshot, error) {
	if err := checkCopyHasNoContainer(texts); err != nil {
		return nil, err
	}
	stopProgress := render.Progress(s.Cmd.ErrOrStderr(), "copying the project")
	snapshot, err := projectcopy.Scan(ctx, string(dir))
	if err == nil {
		err = store(snapshot.Copy, snapshot.WriteArchive)
	}
	stopProgress()
	if err != nil {
		return nil, fmt.Errorf("--copy: %w", err)
	}
	for _, note := range snapshot.Notes(texts) {
		warn(s, "%s", note)
	}
	return snapshot, nil
}

// addCopy takes the copy for all jobs of a submission, if --copy is given. It warns of predecessors that have another copy.
func (w *submitter) addCopy(ctx context.Context, b *batch, model *waiter.Order, args []string) error {
	copied := findCopiedJobs(w.predecessors)
	if !w.copies {
		warnOfOtherCopy(b.session, copied, "")
		return nil
	}
	if len(w.after) > 0 {
		model.ResultsFile = b.AddFile(idLines(w.predecessors))
	}
	snapshot, err := takeCopy(ctx, b.session, model.Job.Dir, append(slices.Clip(args), string(w.script)), waiter.StoreArchive)
	if err != nil {
		return err
	}
	warnOfOtherCopy(b.session, copied, snapshot.Copy.Path())
	if resultsMayBeSpread(copied) {
		warn(b.session, "warning: the jobs that --after selects may leave their results on different machines. Unless those machines "+
			"share the project's storage, this job then fails. To prevent that, submit all the jobs with the same --below MACHINE")
	}
	b.snapshots = map[string]*projectcopy.Snapshot{string(model.Job.Dir): snapshot}
	if w.logPattern != "" {
		return nil
	}
	w.logPattern = filepath.Join(snapshot.Copy.LogDir(), defaultLogPattern)
	if err := snapshot.Copy.MakeLogDir(w.logPattern); err != nil {
		return fmt.Errorf("--copy puts copies and logs beside the project, so you must be able to write there: %w", err)
	}
	return nil
}

// copiedJob is a job that was submitted with --copy.
type copiedJob struct {
	machine string // empty until the job has started
	order   *waiter.Order
}

// findCopiedJobs returns the jobs that were submitted with --copy and have not been retried. It skips a job whose
// order is not among the user's files.
func findCopiedJobs(jobs []wire.Job) []copiedJob {
	if len(jobs) == 0 {
		return nil
	}
	orders := waiter.OpenOrders()
	var found []copiedJob
	for i := range jobs {
		j := &jobs[i]
		if o := orders.Find(j); o != nil && o.Job.Copy != nil && j.RetriedAs == "" {
			found = append(found, copiedJob{machine: j.Machine, order: o})
		}
	}
	return found
}

// warnOfOtherCopy warns of the first predecessor whose copy differs from the new job's. own is the path of the new job's
// copy, or "" if the job has no copy.
func warnOfOtherCopy(s *session.Session, predecessors []copiedJob, own string) {
	for _, p := range predecessors {
		if path := p.order.Job.Copy.Path(); path != own {
			warn(s, "warning: --after selects job %s, whose results stay in %s, and this job does not run in that copy. "+
				"Give it that path, unless the results are written through a link or to an absolute path", p.order.Job.ID, path)
			return
		}
	}
}

// resultsMayBeSpread reports whether two predecessors run, or may run, on different machines.
func resultsMayBeSpread(predecessors []copiedJob) bool {
	jobs, machines := 0, map[string]bool{}
	for _, p := range predecessors {
		if p.machine == "" && p.order.ResultsFile != "" {
			continue // the job will run where its own predecessors ran
		}
		jobs++
		for _, m := range p.order.Machines {
			if m.Name == p.machine || (p.machine == "" && !m.Unfit) {
				machines[m.Name] = true
			}
		}
	}
	return jobs > 1 && len(machines) > 1
}

// useCopy adapts an order's needs, which were looked up in the project, to the job's copy. A retry without a new copy
// takes the copied programs from previous, the needs of its earlier attempt.
func (b *batch) useCopy(o *waiter.Order, previous order.Needs) {
	if snapshot := b.snapshots[string(o.Job.Dir)]; snapshot != nil {
		useSnapshot(&o.Job, snapshot, o.ResultsFile != "")
	} else if slices.ContainsFunc(previous.Programs, func(p order.Program) bool { return p.Copied }) {
		o.Job.Needs.Programs = nil
		for _, p := range previous.Programs {
			if p.Copied {
				o.Job.Needs.Programs = append(o.Job.Needs.Programs, p)
			} else {
				o.Job.Needs.Add(string(p.Name))
			}
		}
	} else if o.Job.Copy != nil {
		cleanPaths(&o.Job.Needs)
	}
}

// useSnapshot lets a job run from a new copy. The job's program may be missing for now if a predecessor can build it in
// the copy.
func useSnapshot(job *order.Job, snapshot *projectcopy.Snapshot, hasPredecessors bool) {
	job.Copy = snapshot.Copy
	for i := range job.Needs.Programs {
		p := &job.Needs.Programs[i]
		p.Copied = snapshot.HasFile(string(p.Path))
		if hasPredecessors && len(p.Path) == 0 && bytes.ContainsRune(p.Name, '/') && !filepath.IsAbs(string(p.Name)) {
			p.Path, p.Copied = p.Name, true
		}
	}
	cleanPaths(&job.Needs)
}

// cleanPaths makes a program's path such as ../env/bin/python absolute, so that a machine that lacks the project finds the
// program.
func cleanPaths(needs *order.Needs) {
	for i, p := range needs.Programs {
		if bytes.HasPrefix(p.Name, []byte("../")) && !p.Copied {
			path := []byte(filepath.Join(string(needs.Dir), string(p.Name)))
			needs.Programs[i].Name = path
			if len(p.Path) > 0 {
				needs.Programs[i].Path = path
			}
		}
	}
}

// addCopy gives an attached job its copy. It does nothing without --copy. The archive is a file without a name, so
// that it disappears with this process.
func (a *attachedJob) addCopy(ctx context.Context, s *session.Session, fleet *dispatch.Fleet) error {
	if !a.copies {
		return nil
	}
	store := func(_ *projectcopy.Copy, write func(io.Writer) error) (err error) {
		a.archive, err = os.CreateTemp("", "treenode-copy-")
		if err != nil {
			return err
		}
		return errors.Join(os.Remove(a.archive.Name()), write(a.archive))
	}
	snapshot, err := takeCopy(ctx, s, fleet.Job.Dir, dispatch.Convert[string](fleet.Job.Args), store)
	if err != nil {
		return err
	}
	useSnapshot(fleet.Job, snapshot, false)
	fleet.Archive = fmt.Sprint("/proc/self/fd/", a.archive.Fd())
	return nil
}

// prepareCopies prepares the copies in which the retries run. With --copy, it takes a new copy for each directory of the
// old jobs. Otherwise each job keeps the copy that it had.
func (r *retry) prepareCopies(ctx context.Context) (err error) {
	r.snapshots = map[string]*projectcopy.Snapshot{}
	kept, left := map[string]bool{}, map[string]bool{}
	for _, o := range r.old {
		dir, old := string(o.Job.Dir), o.Job.Copy
		switch {
		case !r.copies && old == nil:
			continue
		case r.copies && r.snapshots[dir] == nil:
			r.snapshots[dir], err = takeCopy(ctx, r.session, o.Job.Dir, dispatch.Convert[string](o.Job.Args), waiter.StoreArchive)
		case !r.copies && !kept[old.Digest]:
			kept[old.Digest] = true
			err = cmp.Or(o.KeepArchive(), old.MakeLogDir(string(o.Job.Log)))
			warn(r.session, "a retry runs in the same copy, %s, without your later changes. \"treenode retry --copy\" takes a new one", old.Path())
		}
		if err := cmp.Or(err, r.keepResultsFile(o)); err != nil {
			return fmt.Errorf("cannot retry job %s: %w", o.Job.ID, err)
		}
		if r.copies && old != nil && old.Digest != r.snapshots[dir].Copy.Digest && !left[old.Digest] {
			left[old.Digest] = true
			warn(r.session, "warning: the new copy lacks what earlier jobs have written in %s, such as checkpoints and results", old.Path())
		}
		o.Job.Copy = old.Continuing("") // allow any machine: the previous part's machine may have caused the failure
	}
	return nil
}

func (r *retry) keepResultsFile(o *waiter.Order) error {
	o.ResultsFile = cmp.Or(o.ResultsFile, o.AfterFile) // the job may get its first copy now
	if o.ResultsFile == "" || r.Files[o.ResultsFile] != nil {
		return nil
	}
	ids, err := o.ReadFile(o.ResultsFile)
	r.AddFile(ids)
	return err
}

// enterCopy moves this process and the job's paths into the job's copy, if it has one.
func (j *submittedJob) enterCopy(ctx context.Context) error {
	if j.Copy == nil {
		return nil
	}
	w, err := j.Copy.Open(ctx)
	if err != nil {
		return err
	}
	j.workspace = w
	j.Args = dispatch.Convert[[]byte](w.Args(dispatch.Convert[string](j.Args)))
	j.Env = dispatch.Convert[[]byte](w.Env(dispatch.Convert[string](j.Env), string(j.Dir)))
	j.Dir = []byte(w.Translate(string(j.Dir)))
	j.ScriptSource = []byte(w.Translate(string(j.ScriptSource)))
	return os.Chdir(string(j.Dir))
}

// markCopy leaves the mark of a job that has taken its claim over, and returns the lines for its log.
func (j *submittedJob) markCopy() []string {
	if j.workspace == nil {
		return nil
	}
	notes := j.workspace.StartNotes()
	if err := j.workspace.LeaveMark(j.ID); err != nil {
		notes = append(notes, "warning: the jobs that come after this one will not find its results: "+err.Error())
	}
	return notes
}

// reportCopy tells where the results of a job are, if it has run in a copy.
func (j *submittedJob) reportCopy() {
	if j.workspace == nil {
		return
	}
	host, _ := os.Hostname() // it cannot fail on Linux
	note := j.workspace.EndNote(host)
	if j.Streams != nil || dispatch.Log(j.Log).Print(note) != nil {
		render.Linef(os.Stderr, "treenode: %s", note)
	}
}
