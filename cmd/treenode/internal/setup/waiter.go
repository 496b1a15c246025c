package setup

import (
	"context"
	"os"
	"path/filepath"
)

// waiterService is a user unit, which each user's own service manager runs. Nothing here starts or restarts it:
// "treenode submit" starts it, and a waiter that runs switches to a new program by itself.
var waiterService = service{name: "treenode-waiter"}

// polkitFile exists if polkit is installed, without which only root can make a user linger. Tests change it.
var polkitFile = "/usr/share/dbus-1/system-services/org.freedesktop.PolicyKit1.service"

// waiterLink returns the path of the link that "systemctl --global enable" makes for the waiter.
func waiterLink() string {
	dir, name := filepath.Split(waiterService.ownUnit())
	return filepath.Join(dir, "default.target.wants", name)
}

// installWaiter installs the waiter's unit, and enables it for all users.
func (d *deployment) installWaiter(ctx context.Context, keepEdits bool) error {
	if waiterService.masked() {
		return nil
	}
	if err := d.installManagerSettings(ctx); err != nil {
		return err
	}
	link := waiterLink()
	if err := d.changes.mkdir(filepath.Dir(link), 0o755, noGroup); err != nil {
		return err
	}
	if _, err := d.installUnit(ctx, waiterService, keepEdits); err != nil {
		return err
	}
	unit := waiterService.ownUnit()
	if !exists(unit) {
		unit = waiterService.packageUnit()
	}
	if _, err := d.changes.remove(link); err != nil {
		return err
	}
	if err := os.Symlink(unit, link); err != nil {
		return err
	}
	d.changes.add(func() error { return os.Remove(link) })
	return nil
}

func (in *Installation) warnWithoutPolkit() {
	if !exists(polkitFile) {
		in.Report("polkit is not installed, so submitted jobs may end at a logout, and do not resume by themselves after a reboot.\n" +
			"Install the package polkitd (polkit on RHEL), or run for each user: sudo loginctl enable-linger USER")
	}
}
