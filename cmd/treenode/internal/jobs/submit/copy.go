package submit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file decides in which copy of its project a job runs.

// SetCopy takes the copy for all jobs of a submission, if they want one, and returns it. It warns of predecessors whose
// results the jobs cannot get. texts are the jobs' arguments and script.
func (b *Batch) SetCopy(ctx context.Context, model *waiter.Order, wanted bool, texts []string) (*projectcopy.Copy, error) {
	copied := b.findCopiedJobs(b.predecessors)
	if !wanted {
		b.warnOfOtherProject(ctx, copied, nil)
		return nil, nil
	}
	if len(b.predecessors) > 0 {
		model.ResultsFile = b.AddFile(idLines(b.predecessors))
	}
	snapshot, err := b.caller.TakeCopy(ctx, model.Job.Dir, texts)
	if err != nil {
		return nil, err
	}
	b.warnOfOtherProject(ctx, copied, snapshot.Copy.Project)
	b.ResultMachines = spreadMachines(copied)
	b.snapshots[string(model.Job.Dir)] = snapshot
	return snapshot.Copy, nil
}

// copiedJob is a job that was submitted with --copy.
type copiedJob struct {
	machine string // empty until the job has started
	ended   bool
	order   *waiter.Order
}

// findCopiedJobs returns the jobs that were submitted with --copy and have not been retried. It skips a job whose
// order is not among the user's files.
func (b *Batch) findCopiedJobs(jobs []wire.Job) []copiedJob {
	if len(jobs) == 0 {
		return nil
	}
	orders := b.caller.Orders()
	var found []copiedJob
	for i := range jobs {
		j := &jobs[i]
		if o := orders.Find(j); o != nil && o.Job.Copy != nil && j.RetriedAs == "" {
			found = append(found, copiedJob{machine: j.Machine, ended: j.Ended(), order: o})
		}
	}
	return found
}

// warnOfOtherProject warns of the first predecessor that may leave results in a copy from which the new job gets nothing.
// project is nil if the job has no copy.
func (b *Batch) warnOfOtherProject(ctx context.Context, predecessors []copiedJob, project []byte) {
	unchanged := map[string]bool{}
	for _, p := range predecessors {
		c := p.order.Job.Copy
		if bytes.Equal(c.Project, project) {
			continue
		}
		if key := p.machine + c.Path(); p.ended && (unchanged[key] || c.HasNoResults(ctx, p.order.Job.ID)) {
			unchanged[key] = true
			continue
		}
		b.notef("--after selects job %s, whose results stay in %s unless it writes them through a link or to an absolute path. "+
			"Only a job with --copy from that project gets them", p.order.Job.ID, c.Path())
		return
	}
}

// spreadMachines returns the predecessors' machines if two of them run, or may run, on different ones.
func spreadMachines(predecessors []copiedJob) (machines []dispatch.Machine) {
	jobs := 0
	for _, p := range predecessors {
		if p.machine == "" && p.order.ResultsFile != "" {
			continue // the job will run where its own predecessors ran
		}
		jobs++
		for _, m := range p.order.Machines {
			mayRun := m.Name == p.machine || (p.machine == "" && !m.Unfit)
			if mayRun && !slices.Contains(machines, m) {
				machines = append(machines, m)
			}
		}
	}
	if jobs < 2 || len(machines) < 2 {
		return nil
	}
	return machines
}

// useCopy adapts an order's needs, which were looked up in the project, to the job's copy. A retry without a new copy
// takes the copied programs from previous, the needs of its earlier attempt.
func (b *Batch) useCopy(o *waiter.Order, previous order.Needs) {
	if snapshot := b.snapshots[string(o.Job.Dir)]; snapshot != nil {
		UseSnapshot(&o.Job, snapshot, o.ResultsFile != "")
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

// UseSnapshot lets a job run from a new copy. The job's program may be missing for now if a predecessor can build it in
// the copy.
func UseSnapshot(job *order.Job, snapshot *projectcopy.Snapshot, hasPredecessors bool) {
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

// prepareCopies prepares the copies in which the retries run. With --copy, it takes a new copy for each directory of the
// old jobs. Otherwise each job keeps the copy that it had.
func (r *Retry) prepareCopies(ctx context.Context) (err error) {
	r.followAttempts()
	kept := map[string]bool{}
	for _, o := range r.old {
		dir, old := string(o.Job.Dir), o.Job.Copy
		switch {
		case !r.NewCopy && old == nil:
			continue
		case r.NewCopy && r.snapshots[dir] == nil:
			r.snapshots[dir], err = r.caller.TakeCopy(ctx, o.Job.Dir, dispatch.Convert[string](o.Job.Args))
		case !r.NewCopy && !kept[old.Digest]:
			kept[old.Digest] = true
			err = cmp.Or(r.caller.KeepArchive(o), old.MakeLogDir(string(o.Job.Log)))
			r.notef("a retry runs in the same copy, %s, without your later changes. \"treenode retry --copy\" takes a new one", old.Path())
		}
		if err := cmp.Or(err, r.keepResultsFile(o)); err != nil {
			return fmt.Errorf("cannot retry job %s: %w", o.Job.ID, err)
		}
		o.Job.Copy = old.Continuing("") // unlike a part, a retry may start without the earlier files
	}
	return nil
}

// followAttempts sets Follows for each job that has started in a copy. Any other job keeps the attempt that it followed.
// The jobs of one copy and machine use the newest mark among them, so that the waiter checks it only once.
func (r *Retry) followAttempts() {
	attempts := map[string]*order.Attempt{}
	for i, o := range slices.Backward(r.old) {
		if o.Job.Copy == nil || (r.Records[i].StartedAt == nil && !o.Started && o.Job.Copy.Continues == "") {
			continue
		}
		machine := cmp.Or(r.Records[i].Machine, o.LastMachine)
		key := machine + o.Job.Copy.Path()
		o.Follows = cmp.Or(attempts[key], &order.Attempt{Job: o.Job.ID, Machine: machine, Copy: o.Job.Copy.ID()})
		attempts[key] = o.Follows
	}
}

func (r *Retry) keepResultsFile(o *waiter.Order) error {
	o.ResultsFile = cmp.Or(o.ResultsFile, o.AfterFile) // the job may get its first copy now
	if o.ResultsFile == "" || r.Files[o.ResultsFile] != nil {
		return nil
	}
	ids, err := o.ReadFile(o.ResultsFile)
	r.AddFile(ids)
	return err
}
