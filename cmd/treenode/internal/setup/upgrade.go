package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrNotJoined means that a machine belongs to no cluster.
var ErrNotJoined = errors.New("this machine has not joined a cluster")

// PostponedError means that the new program or new options are installed, and that the node still runs with
// the old ones.
type PostponedError struct {
	reason      string
	onlyOptions bool
}

func (e *PostponedError) Error() string {
	if e.onlyOptions {
		return "The node's restart is postponed, because " + e.reason + ". It uses its new certificates, but still has its old options.\n" +
			"When all nodes are up, run: sudo systemctl restart treenode"
	}
	return "The node's restart is postponed, because " + e.reason + ". It still runs the old program.\n" +
		"When all nodes are up, run: sudo treenode upgrade\n" +
		"To restart it now, which may make the cluster unavailable during the restart: sudo systemctl restart treenode"
}

// Upgrade makes this machine's services run this program, with their settings. It leaves stopped services
// stopped. After a failure it restores what was there, unless the error is an *UnfinishedError. It returns
// once the node has caught up, or has failed to for timeout. The error may be a *PostponedError.
func Upgrade(ctx context.Context, timeout time.Duration, report func(format string, args ...any)) error {
	in := &Installation{Layout: systemLayout, Report: report}
	var err error
	in.previous, err = in.installedInvitation()
	if err != nil && !errors.Is(err, ErrNotJoined) {
		return err
	}
	services := slices.DeleteFunc([]service{nodeService, agentService}, func(s service) bool {
		joined := in.previous != nil && (s == agentService || in.previous.Node != nil)
		return !joined && !exists(s.ownUnit()) && !s.is(ctx, "active") && !s.is(ctx, "enabled")
	})
	if len(services) == 0 {
		return ErrNotJoined
	}
	var changes undoLog
	d, err := in.upgradeServices(ctx, &changes, services)
	switch err := changes.undoOnError(err); {
	case errors.As(err, new(*UnfinishedError)):
		return err
	case err != nil && runsAsPackage():
		return fmt.Errorf("the upgrade failed: %w\nCorrect the cause, or install the previous package again", err)
	case err != nil:
		return fmt.Errorf("the upgrade failed and was rolled back: %w", err)
	case d.postponed != nil: // before the next advice, because removing an older package stops the node
		return d.postponed
	}
	if d.program == localProgram && packageInstalled() {
		var names []string
		for _, s := range services {
			names = append(names, s.name)
		}
		manager := packageManager()
		advice := "To remove it"
		if manager == "apt" { // an rpm can't be purged
			advice = "Purging the package may delete their settings. To remove it without purging"
		}
		report("The services no longer use the package. %s: sudo %s remove treenode && sudo systemctl enable --now %s", advice, manager, strings.Join(names, " "))
	}
	if slices.Contains(d.restarted, nodeService) {
		if err := in.awaitCatchUp(ctx, timeout); err != nil {
			return err
		}
	}
	return in.forgetUsedFounding(ctx)
}

func (in *Installation) awaitCatchUp(ctx context.Context, timeout time.Duration) error {
	in.Report("Waiting until the node has caught up.")
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := poll(ctx, func() error { return in.checkCaughtUp(ctx) }); err != nil {
		return fmt.Errorf("the node runs the new program, but %w. Upgrade no other node until \"treenode doctor\" passes%s", err, nodeService.journal(ctx))
	}
	in.Report("The node has caught up.")
	return nil
}

func (in *Installation) upgradeServices(ctx context.Context, changes *undoLog, services []service) (*deployment, error) {
	d, err := in.deploy(ctx, changes, runsAsPackage())
	if err != nil {
		return nil, err
	}
	if err := d.moveEnforcement(); err != nil {
		return nil, err
	}
	// An interrupted upgrade may have changed a unit that systemd has not read.
	if _, err := command(ctx, "systemctl", "daemon-reload"); err != nil {
		return nil, err
	}
	if err := d.checkAgent(ctx); err != nil {
		return nil, err
	}
	if err := d.installWaiter(ctx, true); err != nil {
		return nil, err
	}
	for _, s := range services {
		if err := d.upgrade(ctx, s); err != nil {
			return nil, d.abort(err)
		}
	}
	in.warnOfOOMRisks(ctx)
	return d, d.abort(d.finish())
}

func (d *deployment) upgrade(ctx context.Context, s service) error {
	if s.masked() {
		d.Report("The service %s is masked, so it was left unchanged.", s.name)
		return nil
	}
	if !exists(s.ownUnit()) && !packageInstalled() { // removing the package has stopped the service
		return d.start(ctx, s, false)
	}
	unitChanged, err := d.installUnit(ctx, s, true)
	switch {
	case err != nil:
		return err
	case !s.is(ctx, "active"):
		d.Report("The service %s is not running. To start it: sudo systemctl enable --now %[1]s", s.name)
	case unitChanged || d.runsOtherProgram(ctx, s):
		return d.restartForUpgrade(ctx, s)
	default:
		d.Report("The service %s is already running this program.", s.name)
	}
	return nil
}

// installedInvitation returns the invitation with which the machine has joined, or ErrNotJoined.
func (l Layout) installedInvitation() (*Invitation, error) {
	text, err := readIfExists(l.invitation())
	if err != nil {
		return nil, err
	}
	if text == nil {
		return nil, ErrNotJoined
	}
	inv, err := ReadInvitation(strings.NewReader(string(text)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.invitation(), err)
	}
	return inv, nil
}
