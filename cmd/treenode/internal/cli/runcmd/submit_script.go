package runcmd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/jobscript"
)

// This file has the script that "treenode submit" reads in place of a command.

const (
	maxScriptBytes = 1 << 20
	// scriptHintDelay is how long submit waits for a script before it says so.
	scriptHintDelay = 2 * time.Second
)

// readScript returns the script on standard input, or nil if that is empty or a terminal.
func readScript(cmd *cobra.Command) ([]byte, error) {
	if file, ok := cmd.InOrStdin().(*os.File); ok && render.IsTerminal(file) {
		return nil, nil
	}
	defer time.AfterFunc(scriptHintDelay, func() {
		render.Linef(cmd.ErrOrStderr(), "treenode: there is no command, so the job's script is read from standard input")
	}).Stop()
	script, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxScriptBytes+1))
	firstLine, _, _ := bytes.Cut(script, []byte("\n"))
	switch {
	case err != nil:
		return nil, cmdutil.Usagef("cannot read the script on standard input: %w", err)
	case len(script) > maxScriptBytes:
		return nil, cmdutil.Usagef("the script on standard input has more than 1 MiB; give its path as the command instead")
	case len(bytes.TrimSpace(script)) == 0:
		return nil, nil
	case bytes.IndexByte(firstLine, 0) >= 0:
		return nil, cmdutil.Usagef("standard input is no script in UTF-8; give a program as the command instead")
	case bytes.HasSuffix(firstLine, []byte("\r")):
		return nil, cmdutil.Usagef(`the lines of the script on standard input end as on Windows. Run: sed -i 's/\r$//' FILE`)
	}
	return bytes.TrimPrefix(script, []byte("\uFEFF")), nil
}

// interpreterOf returns the command that runs a script, without the script's path.
func interpreterOf(script []byte) []string {
	if interpreter := jobscript.Interpreter(script); interpreter != nil {
		return interpreter
	}
	return []string{"sh"}
}

// scriptWarnings returns the warnings for a command, or for an interpreter and its script.
func scriptWarnings(script []byte, args []string) []string {
	return jobscript.Check(jobscript.Job{Args: args, Script: script}).Warnings
}

// writeScript stores a job's script on its machine, in a private directory below the job's TMPDIR.
func writeScript(script []byte, env []string) (path string, remove func(), _ error) {
	parent := ""
	for _, setting := range env {
		if dir, ok := strings.CutPrefix(setting, "TMPDIR="); ok {
			parent = dir
		}
	}
	if parent == "" { // that of this process may be the one that the job has lost
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, "treenode-job-")
	if err != nil {
		return "", nil, fmt.Errorf("cannot store the job's script: %w", err)
	}
	path = filepath.Join(dir, "script")
	remove = func() { _ = os.RemoveAll(dir) } // the system cleans up what remains
	if err := os.WriteFile(path, script, 0o600); err != nil {
		remove()
		return "", nil, fmt.Errorf("cannot store the job's script: %w", err)
	}
	return path, remove, nil
}
