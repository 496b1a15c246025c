package dispatch

import (
	"bytes"
	"os"
)

// This file reads a job's stored script.

// readScript adds the job's script, if it has one, to an order.
func (f *Fleet) readScript(start *Start) (err error) {
	switch {
	case f.Script != "":
		start.Script, err = os.ReadFile(f.Script)
	case f.ShellScript != "":
		start.ShellScript, err = os.ReadFile(f.ShellScript)
	}
	return err
}

// hasChangedScript reports whether the job's shell script may differ from the file that its command names.
func (f *Fleet) hasChangedScript() bool {
	if f.ShellScript == "" {
		return false
	}
	defer UseFiles(f.Area)()
	stored, _ := os.ReadFile(f.ShellScript) // the offer reports an error
	present, err := os.ReadFile(string(f.Job.Shell.Path))
	return err != nil || !bytes.Equal(present, stored)
}
