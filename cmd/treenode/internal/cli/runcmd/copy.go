package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

// This file implements --copy on the submitting machine and on the job's machine.

const copyFlag = "copy"

// storeFunc keeps the archive that write produces, as waiter.StoreArchive does.
type storeFunc func(c *projectcopy.Copy, write func(io.Writer) error) error

// takeCopy copies the project around a directory, and tells the user what the copy has. texts are the job's arguments
// and its script, and paths are those in its scripts.
func takeCopy(ctx context.Context, s *session.Session, dir []byte, texts []string, paths []jobscript.Path, store storeFunc) (*projectcopy.Snapshot, error) {
	if err := container.CheckCopy(texts, projectcopy.ProjectAround(string(dir))); err != nil {
		return nil, cmdutil.Usagef("%w", err)
	}
	stopProgress := render.Progress(s.Cmd.ErrOrStderr(), "copying the project")
	snapshot, err := projectcopy.Scan(ctx, string(dir))
	if err == nil {
		if refusal := snapshot.CheckScripts(paths); refusal != nil {
			stopProgress()
			if err := refuseScript(s.Cmd, refusal); err != nil {
				return nil, err
			}
		}
		err = store(snapshot.Copy, snapshot.WriteArchive)
	}
	stopProgress()
	if err != nil {
		return nil, fmt.Errorf("--copy: %w", err)
	}
	for _, note := range snapshot.Notes(texts, paths...) {
		warn(s, "%s", note)
	}
	needs := order.NeedsOf(texts[0], string(dir), os.Environ())
	for _, note := range snapshot.ImportNotes(os.Environ(), needs.Paths()...) {
		warn(s, "%s", note)
	}
	return snapshot, nil
}

// addCopy takes the copy for all jobs of a submission, if --copy is given. Their logs then go beside the project.
func (w *submitter) addCopy(ctx context.Context, b *batch, model *waiter.Order, args []string) error {
	b.scriptPaths = w.findings.Paths
	project, err := b.SetCopy(ctx, model, w.copies, append(slices.Clip(args), string(w.script)))
	b.printNotices()
	if project == nil || w.logPattern != "" {
		return err
	}
	w.logPattern = filepath.Join(project.LogDir(), defaultLogPattern)
	if err := project.MakeLogDir(w.logPattern); err != nil {
		return fmt.Errorf("--copy puts copies and logs beside the project, so you must be able to write there: %w", err)
	}
	return nil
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
	snapshot, err := takeCopy(ctx, s, fleet.Job.Dir, dispatch.Convert[string](fleet.Job.Args), a.findings.Paths, store)
	if err != nil {
		return err
	}
	submit.UseSnapshot(fleet.Job, snapshot, false)
	fleet.Archive = fmt.Sprint("/proc/self/fd/", a.archive.Fd())
	return nil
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
	env, err := w.Env(dispatch.Convert[string](j.Env), string(j.Dir), j.Needs.Paths()...)
	if err != nil {
		return err
	}
	j.Env = dispatch.Convert[[]byte](env)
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

// leaveCopy records the end of a job that has run in a copy, and tells where its results are.
func (j *submittedJob) leaveCopy() {
	if j.workspace == nil {
		return
	}
	var notes []string
	if err := j.workspace.MarkEnd(j.ID); err != nil {
		notes = append(notes, "warning: the jobs that come after this one may also get the files of later jobs: "+err.Error())
	}
	notes = append(notes, projectcopy.InstallNotes(dispatch.Convert[string](j.Env), string(j.Copy.Project), j.Needs.Paths()...)...)
	host, _ := os.Hostname() // it cannot fail on Linux
	for _, note := range append(notes, j.workspace.EndNote(host)) {
		if j.Streams != nil || dispatch.Log(j.Log).Print(note) != nil {
			render.Linef(os.Stderr, "treenode: %s", note)
		}
	}
}

// installNotes is projectcopy.InstallNotes for a program that starts in this process's directory and environment.
func installNotes(program string) []string {
	dir, _ := os.Getwd() // without it, only the active environment is checked
	needs := order.NeedsOf(program, dir, os.Environ())
	return projectcopy.InstallNotes(os.Environ(), dir, needs.Paths()...)
}
