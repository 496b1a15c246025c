package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// Installation puts one invitation onto this machine. Call Check, then Install.
type Installation struct {
	Layout
	// Invitation is what gets installed. Check replaces it with the installed one if that
	// is newer, so that an old invitation never undoes a renewal.
	Invitation *Invitation
	// Root, unless it is "" or "/", is where the agent finds /proc, /sys and /etc.
	Root string
	// FilesOnly is set if neither systemd nor RunForeground will start what is installed.
	FilesOnly bool
	// ListenFor is how long a founding node waits for calls from a cluster that its invitation does not
	// know. Zero skips the check.
	ListenFor time.Duration
	// CheckOptions, unless it is nil, returns an error if the node can't read text as its configuration file.
	CheckOptions func(path string, text []byte) error
	// Report prints a line of progress.
	Report func(format string, args ...any)

	dir      string      // empty for the system's directories and systemd
	previous *Invitation // installed before; nil if none
	cluster  discovery   // what Check has found at the nodes
	// removedData is the instance ID of data from before the node was removed, or "".
	removedData string
	// startFilesChanged is set if a waiting node must restart: it reads its founding file and its join token only once.
	startFilesChanged bool
	// The files to write. The last one in each list is the service's configuration file.
	nodeFiles, agentFiles []file
}

// NewInstallation returns an installation below dir, or with systemd if dir is empty.
func NewInstallation(inv *Invitation, dir string, report func(string, ...any)) (*Installation, error) {
	in := &Installation{Layout: systemLayout, Invitation: inv, Report: report}
	if dir == "" {
		return in, nil
	}
	dir, err := filepath.Abs(dir)
	if strings.ContainsFunc(dir, func(r rune) bool { return r < ' ' }) {
		return nil, fmt.Errorf("dir: %q has a control character", dir)
	}
	in.dir, in.Layout = dir, layoutBelow(dir)
	return in, err
}

// CheckSystem returns an error if this process can't install below dir, or with systemd if
// dir is empty.
func CheckSystem(ctx context.Context, dir string) error {
	const alternative = "To run without root or systemd, use --dir DIR --foreground"
	switch {
	case runtime.GOOS != "linux":
		return errors.New("only a Linux machine can join a cluster. On this system, you can use \"treenode init --node\", \"invite\" and the client commands")
	case dir != "":
		return nil
	case os.Geteuid() != 0:
		return errors.New("installing needs root: use sudo. " + alternative)
	}
	if _, err := command(ctx, "systemctl", "show", "--property=Version"); err != nil {
		return fmt.Errorf("systemd is not running on this machine: %w\n%s", err, alternative)
	}
	return nil
}

// Install writes the files. With systemd, it also creates the users and the units, and
// starts the services. After an error other than an *UnfinishedError, the machine is as it was before.
func (in *Installation) Install(ctx context.Context) (err error) {
	var changes undoLog
	defer func() { err = changes.undoOnError(err) }()
	if err := in.setRemovedDataAside(ctx, &changes); err != nil {
		return err
	}
	if in.dir == "" {
		return in.installServices(ctx, &changes)
	}
	// Other users must be able to reach the run directory.
	if err := changes.mkdir(in.Run, 0o755, noGroup); err != nil {
		return err
	}
	if err := in.makeNodeDirs(&changes); err != nil {
		return err
	}
	restart := in.startFilesChanged
	for _, files := range [][]file{in.nodeFiles, in.agentFiles} {
		changed, err := writeFiles(&changes, files, noGroup)
		if err != nil {
			return err
		}
		restart = restart || changed
	}
	if err := in.writeKeys(&changes, noGroup); err != nil {
		return err
	}
	if err := in.restoreData(&changes, ownerForRoot(in.NodeConfig), -1); err != nil {
		return err
	}
	if restart && in.running(ctx) {
		in.Report("The options have changed. To apply them, restart the \"treenode join\" process that runs in %s.", in.dir)
	}
	return in.recordInvitation(&changes)
}

// makeNodeDirs creates the node's directories for the user who has installed the agent, if root makes
// the machine a node.
func (in *Installation) makeNodeDirs(changes *undoLog) error {
	if in.previous == nil || in.previous.Node != nil || in.Invitation.Node == nil {
		return nil
	}
	for _, dir := range []string{in.NodeConfig, in.nodeFile("")} {
		if err := changes.mkdir(dir, 0o700, noGroup); err != nil {
			return err
		}
		if err := os.Lchown(dir, ownerForRoot(in.AgentConfig), -1); err != nil {
			return err
		}
	}
	return nil
}

func (in *Installation) recordInvitation(changes *undoLog) error {
	_, err := changes.write(file{in.invitation(), in.Invitation.installed().Encode(), 0o600, noGroup})
	return err
}

// writeFiles writes files that only their owner and group can read. It reports whether
// the last one, the options, changed. A service rereads the others without a restart.
func writeFiles(changes *undoLog, files []file, group int) (optionsChanged bool, err error) {
	dirMode, fileMode := fs.FileMode(0o750), fs.FileMode(0o640)
	if group == noGroup {
		dirMode, fileMode = 0o700, 0o600
	}
	for _, f := range files {
		f.mode, f.group = fileMode, group
		if err := changes.mkdir(filepath.Dir(f.path), dirMode, group); err != nil {
			return false, err
		}
		if optionsChanged, err = changes.write(f); err != nil {
			return false, err
		}
	}
	return optionsChanged, nil
}
