package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// deployment makes the services run one program: the package's, or a copy of this one. Both join and
// upgrade use it.
type deployment struct {
	*Installation
	changes *undoLog
	program string
	// programChanged is set if this deployment has replaced the file.
	programChanged bool
	// leftLocal is set once a unit no longer runs localProgram.
	leftLocal bool
	// final is set once the node may have run the new program; see abort.
	final bool
	// addedKeys is set once a node that has data has got its first encryption keys.
	addedKeys bool
	// postponed says why the node was not restarted, or is nil.
	postponed *PostponedError
	// Undoing must reenable and restart these services, after their files are restored.
	reenabled, restarted []service
}

// UnfinishedError means that a step failed after the node had got the new program, or encryption keys.
// Nothing was undone.
type UnfinishedError struct {
	cause    error
	keptKeys bool
}

func (e *UnfinishedError) Error() string {
	state := "the new program stays installed, but the upgrade is not finished"
	if e.keptKeys {
		state = "the encryption keys stay installed, because the node's data may need them, but the installation is not finished"
	}
	return state + ": " + e.cause.Error() + "\nCorrect the cause, and run the command again"
}

func (e *UnfinishedError) Unwrap() error { return e.cause }

// abort returns the error with which the deployment ends. Once the node has run the new program, it keeps
// the changes from being undone: the log may have entries that the old program can't read. So it does once
// the node may have encrypted its data with new keys.
func (d *deployment) abort(cause error) error {
	if cause == nil || (!d.final && !d.addedKeys) {
		return cause
	}
	*d.changes = nil
	return &UnfinishedError{cause: cause, keptKeys: d.addedKeys}
}

// runsAsPackage reports whether this process is the package's program.
func runsAsPackage() bool {
	self, err := os.Executable()
	return err == nil && self == packageProgram
}

// defersToPackage reports whether join leaves the services to the package's program, although this process
// is another one.
func defersToPackage() bool {
	unit, _ := os.ReadFile(agentService.ownUnit()) // start reports an error
	return packageInstalled() && !runsAsPackage() && !bytes.Contains(unit, []byte("="+localProgram+" "))
}

// joinsWithPackage reports whether join leaves the services to the package's program.
func (in *Installation) joinsWithPackage() bool {
	if !defersToPackage() {
		return runsAsPackage()
	}
	in.Report("The services run the package's %s, not this program. To switch them to this program, run it with the command \"upgrade\".", packageProgram)
	return true
}

// deploy begins a deployment. Without the package, it copies this program: services can't run it from a
// home directory, and must not run a file that an ordinary user can replace.
func (in *Installation) deploy(ctx context.Context, changes *undoLog, withPackage bool) (*deployment, error) {
	d := &deployment{Installation: in, changes: changes, program: packageProgram}
	changes.add(func() error {
		err := undoCommand(ctx, "systemctl", "daemon-reload")()
		for _, s := range d.reenabled {
			err = errors.Join(err, undoCommand(ctx, "systemctl", "reenable", s.name)())
		}
		for _, s := range d.restarted {
			err = errors.Join(err, undoCommand(ctx, "systemctl", "restart", s.name)())
		}
		return err
	})
	if withPackage {
		return d, nil
	}
	d.program = localProgram
	if exists(filepath.Dir(needrestartFile)) { // the package has this file too
		if _, err := changes.write(file{path: needrestartFile, content: needrestartRule, mode: 0o644, group: noGroup}); err != nil {
			return nil, err
		}
	}
	content, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return nil, err
	}
	if err := changes.mkdir(filepath.Dir(localProgram), 0o755, noGroup); err != nil {
		return nil, err
	}
	if _, err := os.Readlink(localProgram); err == nil { // see finish
		if _, err := changes.remove(localProgram); err != nil {
			return nil, err
		}
	}
	d.programChanged, err = changes.write(file{path: localProgram, content: content, mode: 0o755})
	if d.programChanged {
		in.Report("Copied the program to %s.", localProgram)
	}
	return d, err
}

// installUnit makes the service's unit run the program, and reports whether that changed it.
func (d *deployment) installUnit(ctx context.Context, s service, keepEdits bool) (changed bool, err error) {
	current, err := readIfExists(s.ownUnit())
	if err != nil {
		return false, err
	}
	base := current
	if !keepEdits {
		base = nil
	}
	next, err := s.nextUnit(base, d.program)
	if err != nil || bytes.Equal(next, current) {
		return false, err
	}
	if isEdited(next) {
		edit := s.name
		if s == waiterService {
			edit = "--global " + edit
		}
		d.Report("Kept your changes in %s, and updated only the program's path in it. To get other updates of the unit, make your changes with \"systemctl edit %s\" instead.", s.ownUnit(), edit)
	}
	// The link that enables a service names the unit's file.
	relink := (next == nil || current == nil) && s.is(ctx, "enabled")
	if next == nil {
		_, err = d.changes.remove(s.ownUnit())
	} else {
		_, err = d.changes.write(file{path: s.ownUnit(), content: next, mode: 0o644, group: noGroup})
	}
	if err != nil {
		return false, err
	}
	if d.program == packageProgram && bytes.Contains(current, []byte("="+localProgram+" ")) {
		d.leftLocal = true
	}
	if _, err = command(ctx, "systemctl", "daemon-reload"); err == nil && relink {
		d.reenabled = append(d.reenabled, s)
		_, err = command(ctx, "systemctl", "reenable", s.name)
	}
	return true, err
}

// start installs, enables and starts a service. It restarts one that runs with other options or another
// program.
func (d *deployment) start(ctx context.Context, s service, optionsChanged bool) error {
	unitChanged, err := d.installUnit(ctx, s, d.previous != nil)
	if err != nil {
		return err
	}
	if !s.is(ctx, "enabled") {
		if _, err := command(ctx, "systemctl", "enable", s.name); err != nil {
			return err
		}
		d.changes.add(undoCommand(ctx, "systemctl", "disable", s.name))
	}
	switch {
	case !s.is(ctx, "active"):
		d.changes.add(undoCommand(ctx, "systemctl", "stop", s.name))
	case d.runsOtherProgram(ctx, s):
		return d.restartForUpgrade(ctx, s)
	case optionsChanged || unitChanged:
		if s == nodeService && d.postponesOptions(ctx) {
			return nil
		}
		d.restarted = append(d.restarted, s)
	default:
		d.Report("The service %s is already running.", s.name)
		return nil
	}
	err = s.restart(ctx)
	if replaced := d.programChanged && (d.previous != nil || d.Invitation == nil); replaced && s == nodeService && (err == nil || ctx.Err() != nil) {
		d.final = true // a stopped node has started with another program
	}
	if err != nil {
		return err
	}
	d.Report("Started the service %s.", s.name)
	return nil
}

// postponesOptions reports whether the node must keep its old options for now, because the cluster can't spare
// it. A node that is not ready at its address restarts at once: new options may be what ends an outage.
func (d *deployment) postponesOptions(ctx context.Context) bool {
	if d.Invitation == nil {
		return false
	}
	web, err := d.Invitation.probeClient()
	if err != nil {
		return false
	}
	defer web.CloseIdleConnections()
	if probe(ctx, web, d.Invitation.Self()) != nil {
		return false
	}
	d.postponed = d.awaitRestart(ctx)
	if d.postponed == nil {
		return false
	}
	d.postponed.onlyOptions = true
	return true
}

// runsOtherProgram reports whether the process of an active service is not the program, for example
// because its file has been replaced since it started.
func (d *deployment) runsOtherProgram(ctx context.Context, s service) bool {
	pid, pidErr := command(ctx, "systemctl", "show", "--property=MainPID", "--value", s.name)
	running, runningErr := os.Readlink("/proc/" + pid + "/exe")
	wanted, wantedErr := filepath.EvalSymlinks(d.program)
	if errors.Join(pidErr, runningErr, wantedErr) != nil {
		upgradesPackage := d.program == packageProgram && d.Invitation == nil
		return d.programChanged || d.leftLocal || upgradesPackage
	}
	return running != wanted
}

// checkNode returns an error if the program would not start with the running node's configuration.
func (d *deployment) checkNode(ctx context.Context) error {
	if d.program == packageProgram && !runsAsPackage() {
		return nil // that may be a version without the check
	}
	node, err := d.nodeCommand(ctx)
	if err != nil {
		return err
	}
	return node.check(ctx, d.program)
}

// restartForUpgrade restarts an active service, unless it is a node that would not start again, or that the
// cluster can't spare now.
func (d *deployment) restartForUpgrade(ctx context.Context, s service) error {
	if s == nodeService {
		if err := d.checkNode(ctx); err != nil {
			return err
		}
		d.postponed = d.awaitRestart(ctx)
		if d.postponed != nil {
			return nil
		}
	}
	d.restarted = append(d.restarted, s)
	err := s.restart(ctx)
	if s == nodeService && (err == nil || ctx.Err() != nil) { // systemd completes an interrupted restart
		d.final = true
	}
	if err != nil {
		return err
	}
	d.Report("Restarted the service %s with %s.", s.name, d.program)
	return nil
}

func (s service) restart(ctx context.Context) error {
	if _, err := command(ctx, "systemctl", "restart", s.name); err != nil {
		return fmt.Errorf("the service %s did not start: %w%s", s.name, err, s.journal(ctx))
	}
	return nil
}

// finish replaces the copy that the services have run with a link to the package's program. The copy
// comes first in PATH, and scripts may name it.
func (d *deployment) finish() error {
	if d.program != packageProgram {
		return nil
	}
	if !d.leftLocal {
		if info, err := os.Lstat(localProgram); err == nil && info.Mode().IsRegular() {
			d.Report("%s takes precedence over the package's program in users' PATH. To remove it: sudo rm %[1]s", localProgram)
		}
		return nil
	}
	if _, err := d.changes.remove(localProgram); err != nil {
		return err
	}
	if err := os.Symlink(packageProgram, localProgram); err != nil {
		return err
	}
	d.changes.add(func() error { return os.Remove(localProgram) })
	d.Report("The services now use the package. %s is a link to %s.", localProgram, packageProgram)
	return nil
}
