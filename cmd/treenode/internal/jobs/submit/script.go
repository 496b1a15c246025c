package submit

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

// This file stores the shell script that a job's command names, so that the job runs it as it was submitted.

// tooLarge takes the place of a file's name for a shell script of over jobscript.MaxStoredBytes.
const tooLarge = "-"

// scriptKey identifies the use of a file by the jobs of a batch.
type scriptKey struct {
	path      string
	isProgram bool
}

// storeShellScript stores the present content of a job's shell script, unless the job has a stored script already, or
// its copy of the project has the file. The job's Needs must be set.
func (b *Batch) storeShellScript(o *waiter.Order) {
	job := &o.Job
	if job.Shell == nil && o.ScriptFile == "" {
		job.Shell = b.findShellScript(job)
	}
	if s := job.Shell; s != nil && s.Script == 0 {
		// A machine needs the file only as a sign that it has the script's neighbours. It has those in the job's directory anyway.
		isElsewhere := filepath.IsAbs(string(job.Args[0])) || !bytes.ContainsRune(job.Args[0], '/')
		program := &job.Needs.Programs[0]
		program.Copied = program.Copied || !isElsewhere || !jobscript.UsesOwnDirectory(b.Files[s.File])
		if len(program.Path) == 0 { // the file has been removed since the first attempt
			program.Path = s.Path
		}
	}
}

// findShellScript returns nil if a job has no shell script to store.
func (b *Batch) findShellScript(job *order.Job) *order.ShellScript {
	location, ok := jobscript.Locate(dispatch.Convert[string](job.Args))
	if !ok {
		return nil
	}
	name := string(job.Args[location.Script])
	path := order.Join(string(job.Dir), name)
	if location.IsProgram() {
		path, _ = job.Needs.Find(name) // the check of the machines reports a file that cannot be run
	}
	if snapshot := b.snapshots[string(job.Dir)]; job.Copy != nil && (snapshot == nil || snapshot.HasFile(path)) {
		return nil
	}
	key := scriptKey{path, location.IsProgram()}
	file, isRead := b.shellScripts[key]
	if !isRead {
		switch text := waiter.ReadScript(path); {
		case text == nil:
		case location.CanStore(text):
			file = b.AddFile(text)
		case len(text) > jobscript.MaxStoredBytes && location.IsShellScript(text):
			file = tooLarge
		}
		b.shellScripts[key] = file
	}
	if file == tooLarge {
		b.oversized[job.ID] = path
		return nil
	}
	if file == "" {
		return nil
	}
	return &order.ShellScript{Location: location, Path: []byte(path), File: file}
}

// CheckScriptSizes returns a refusal if a job's shell script is too large to store, unless the job has NoScriptChecks.
func (b *Batch) CheckScriptSizes() error {
	for _, o := range b.Orders {
		if path := b.oversized[o.Job.ID]; path != "" && !o.NoScriptChecks {
			return fmt.Errorf("%s has over %d MiB, which is too much to check or store, so an edit would change the waiting job. "+
				"Split the script, or move its data to another file", path, jobscript.MaxStoredBytes>>20)
		}
	}
	return nil
}
