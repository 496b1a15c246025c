package runcmd

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

// This file stores a job's script on the job's machine, for as long as the job runs.

// removeScriptTimeout is how long the end of a job waits for a file server to remove the script.
const removeScriptTimeout = 2 * time.Second

// Bash cannot be told the name of its script, which a sourced file finds in ${BASH_SOURCE[1]}. So it opens the stored text as
// PRIVATE/levelLink/../../PATH, with as many ".." as lead from mirrorDir to "/". At first the link leads that many levels below
// mirrorDir, where PATH is the stored text. The script's first command makes the link lead to mirrorDir itself. From then on, the
// name leads to the original file and its neighbours, unless PATH has ".." after a symbolic link.
//
// The link never leaves the private directory, because a job may copy or clean its TMPDIR with a tool that follows links.
const (
	mirrorDir  = ".text"
	levelLink  = ".treenode-link"
	switchLink = `command -p ln -sfn ` + mirrorDir + ` "${0%%/` + levelLink + `/*}/` + levelLink + `" || exit; `
)

// scriptFile is the copy of a script that a job runs.
type scriptFile struct {
	path string
	// unchanged is the file in which the script reads its own text, or "".
	unchanged string
	// privateDir is the directory that was made for the file, or "".
	privateDir string
	// warning is not empty if the script will not find the directory that it expects.
	warning string
}

// writeScript stores an order's script in a private directory below the job's TMPDIR. A script that looks for its own
// directory is stored as a hidden file in the directory that it came from, or else in the working directory, so that it
// finds its neighbours and its results stay.
func writeScript(o *dispatch.Start, env []string) (f scriptFile, err error) {
	if jobscript.UsesOwnDirectory(o.Script) {
		dir := string(o.Dir)
		if len(o.ScriptSource) > 0 {
			dir = filepath.Dir(string(o.ScriptSource))
		}
		// Another machine that was offered the job may still remove its own copy, so each copy has a unique name.
		f.path = filepath.Join(dir, ".treenode-"+o.ID+"-"+rand.Text()[:8])
		if err = createScript(f.path, o.Script); err == nil {
			return f, nil
		}
		f.warning = fmt.Sprintf("warning: the script seems to use its own directory, but it runs from a temporary one, because it cannot be stored in %s: %v", dir, err)
	}
	err = f.writePrivate("script", o.Script, env)
	return f, err
}

// writeShellScript stores the shell script of an order's command, and returns the command that runs it from there.
func writeShellScript(o *dispatch.Start, env []string) (f scriptFile, args []string, err error) {
	args = dispatch.Convert[string](o.Args)
	name := args[o.Shell.Script]
	if o.Shell.IsProgram() && !strings.Contains(name, "/") { // the kernel would pass the path that the search has found
		name = string(o.Shell.Path)
	}
	launch := o.Shell.Launch(args, name, o.ShellScript, func(program string) string {
		path, _ := o.Needs.Find(program) // the start reports a missing shell
		return path
	})
	var unchanged []byte
	if present, err := os.ReadFile(string(o.Shell.Path)); err != nil || !bytes.Equal(present, o.ShellScript) {
		launch, unchanged = launch.ForChangedFile(o.ShellScript)
	}
	if launch.ShowsFile {
		path, err := f.writeLinked(string(o.Shell.Path), launch.Text, env)
		return f, launch.Args(path), err
	}
	err = f.writePrivate(filepath.Base(name), launch.Text, env)
	if err == nil && unchanged != nil {
		err = f.writeUnchanged(unchanged)
	}
	return f, launch.Args(f.path), err
}

// writeLinked stores the text of a bash script. It returns a path that leads to the original file once the script runs.
func (f *scriptFile) writeLinked(original string, text []byte, env []string) (string, error) {
	if err := f.writePrivate(filepath.Join(mirrorDir, original), append([]byte(switchLink), text...), env); err != nil {
		return "", err
	}
	dir, absErr := filepath.Abs(f.privateDir)
	dir, err := filepath.EvalSymlinks(dir) // ".." follows the real directories
	levels := strings.Count(dir, "/") + 1
	below, link := mirrorDir+strings.Repeat("/"+levelLink, levels), filepath.Join(dir, levelLink)
	if err = cmp.Or(absErr, err); err == nil {
		err = cmp.Or(os.MkdirAll(filepath.Join(dir, below), 0o700), os.Symlink(below, link))
	}
	if err != nil {
		f.remove()
		return "", fmt.Errorf("cannot store the job's script: %w", err)
	}
	return link + strings.Repeat("/..", levels) + filepath.Clean(original), nil
}

// writeUnchanged stores the text that a script gets if it reads its own file.
func (f *scriptFile) writeUnchanged(text []byte) error {
	f.unchanged = jobscript.UnchangedPath(f.path)
	if err := cmp.Or(os.Mkdir(filepath.Dir(f.unchanged), 0o700), createScript(f.unchanged, text)); err != nil {
		f.remove()
		return fmt.Errorf("cannot store the job's script: %w", err)
	}
	return nil
}

// writePrivate stores a script in a new private directory below the TMPDIR of env.
func (f *scriptFile) writePrivate(name string, text []byte, env []string) (err error) {
	parent := ""
	for _, setting := range env {
		if dir, ok := strings.CutPrefix(setting, "TMPDIR="); ok {
			parent = dir
		}
	}
	f.privateDir, err = os.MkdirTemp(cmp.Or(parent, "/tmp"), "treenode-job-") // the TMPDIR of this process may be the one that the job has lost
	if err != nil {
		return fmt.Errorf("cannot store the job's script: %w", err)
	}
	f.path = filepath.Join(f.privateDir, name)
	if err := cmp.Or(os.MkdirAll(filepath.Dir(f.path), 0o700), createScript(f.path, text)); err != nil {
		f.remove()
		return fmt.Errorf("cannot store the job's script: %w", err)
	}
	return nil
}

// createScript never follows a link, because others may be able to write in the directory.
func createScript(path string, script []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700) //nolint:gosec // a script may run itself
	if err != nil {
		return err
	}
	_, err = file.Write(script)
	if err = errors.Join(err, file.Close()); err != nil {
		_ = os.Remove(path) // the first error is the one to report
	}
	return err
}

// remove removes the script, if any, but nothing that the job has written. It returns a warning if such files are left
// in the private directory.
func (f scriptFile) remove() (warning string) {
	if f.path == "" {
		return ""
	}
	result := make(chan string, 1)
	go func() {
		defer close(result)
		_ = os.Remove(f.path) // the job may have removed the file
		if f.unchanged != "" {
			_ = os.RemoveAll(filepath.Dir(f.unchanged))
		}
		if f.privateDir == "" {
			return
		}
		_ = os.Remove(filepath.Join(f.privateDir, levelLink)) // only some scripts have these two
		_ = os.RemoveAll(filepath.Join(f.privateDir, mirrorDir))
		if errors.Is(os.Remove(f.privateDir), os.ErrExist) {
			result <- "warning: the job has written files beside its script. They are in " + f.privateDir + " on this machine, which the system may clean up"
		}
	}()
	select {
	case warning = <-result:
	case <-time.After(removeScriptTimeout):
	}
	return warning
}
