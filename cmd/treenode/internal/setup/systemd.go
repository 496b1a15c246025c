package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
)

// Tests change these directories.
var (
	unitDir        = "/etc/systemd/system"
	packageUnitDir = "/usr/lib/systemd/system"
)

const (
	packageProgram = "/usr/bin/treenode"
	localProgram   = "/usr/local/bin/treenode"
	// undoTimeout limits a command that reverses a change. It exceeds the node's TimeoutStopSec.
	undoTimeout = 40 * time.Second
)

// service is a systemd service, and the user and group of the same name.
type service struct{ name, home string }

var (
	nodeService  = service{"treenode", systemLayout.Data}
	agentService = service{"treenode-agent", "/nonexistent"}
)

// installServices installs the waiter's unit. It then installs and starts the node, if the machine is one, and the agent.
func (in *Installation) installServices(ctx context.Context, changes *undoLog) (err error) {
	d, err := in.deploy(ctx, changes, in.joinsWithPackage())
	if err != nil {
		return err
	}
	defer func() { err = d.abort(err) }()
	if err := d.installWaiter(ctx, in.previous != nil); err != nil {
		return err
	}
	for _, s := range []service{nodeService, agentService} {
		files := in.agentFiles
		if s == nodeService {
			files = in.nodeFiles
		}
		if len(files) == 0 {
			continue
		}
		account, err := s.ensureUser(ctx, changes)
		if err != nil {
			return err
		}
		changed, err := writeFiles(changes, files, account.gid)
		if err != nil {
			return err
		}
		if s == nodeService {
			addsKeys := in.hasData() && in.Invitation.Node.EncryptionKeys != "" && !exists(in.keyFile())
			if err := in.prepareState(changes, account); err != nil {
				return err
			}
			d.addedKeys = addsKeys
		}
		if err := d.start(ctx, s, changed || in.startFilesChanged); err != nil {
			return err
		}
	}
	if err := d.retireNode(ctx); err != nil {
		return err
	}
	if err := d.finish(); err != nil {
		return err
	}
	if d.postponed != nil {
		in.Report("%v", d.postponed)
	}
	in.warnWithoutPolkit()
	in.warnOfOOMRisks(ctx)
	return in.recordInvitation(changes)
}

// retireNode disables the service of a node that the cluster has removed, which would fail at every start.
// An unconfirmed invitation may come from a copy of the CA directory that does not know the node.
func (d *deployment) retireNode(ctx context.Context) error {
	if d.Invitation.Node != nil || d.Invitation.Unconfirmed {
		return nil
	}
	options, err := readOptions(d.nodeOptions())
	if err != nil || !hasBlock(options) { // a node that was set up by hand is not join's to touch
		return err
	}
	if nodeService.is(ctx, "active") || !nodeService.is(ctx, "enabled") {
		return nil
	}
	d.changes.add(undoCommand(ctx, "systemctl", "enable", nodeService.name))
	if err := nodeService.disable(ctx); err != nil {
		return err
	}
	d.Report("Disabled the service %s, because %s is no longer a node. Its data stays in %s.", nodeService.name, d.Invitation.Name, d.Data)
	return nil
}

// disable stops a service, keeps it from starting at the next boot, and clears its failed state.
func (s service) disable(ctx context.Context) error {
	if _, err := command(ctx, "systemctl", "stop", s.name); err != nil {
		return err
	}
	if s.is(ctx, "failed") {
		if _, err := command(ctx, "systemctl", "reset-failed", s.name); err != nil {
			return err
		}
	}
	if !s.is(ctx, "enabled") {
		return nil
	}
	_, err := command(ctx, "systemctl", "disable", s.name)
	return err
}

// prepareState creates the node's directories, and the keys and data that the invitation has.
func (in *Installation) prepareState(changes *undoLog, owner account) error {
	if err := in.makeStateDirs(changes, owner); err != nil {
		return err
	}
	if err := in.writeKeys(changes, owner.gid); err != nil {
		return err
	}
	return in.restoreData(changes, owner.uid, owner.gid)
}

// makeStateDirs creates the directories that systemd would, so that a failure removes them.
func (in *Installation) makeStateDirs(changes *undoLog, owner account) error {
	if _, err := os.Stat(filepath.Join(in.Data, datadir.IdentityFile)); errors.Is(err, fs.ErrNotExist) {
		// Without its certificates, what a new node wrote would look like another cluster's.
		changes.watchDir(in.Data)
	}
	for dir, mode := range map[string]os.FileMode{in.Data: 0o700, filepath.Dir(in.Audit): 0o750} {
		if _, err := os.Stat(dir); err == nil {
			continue // systemd corrects its owner
		}
		if err := changes.mkdir(dir, mode, owner.gid); err != nil {
			return err
		}
		if err := os.Chown(dir, owner.uid, owner.gid); err != nil {
			return err
		}
	}
	return nil
}

// ensureUser creates the service's user and group unless they exist.
func (s service) ensureUser(ctx context.Context, changes *undoLog) (account, error) {
	if a, err := lookupAccount(ctx, s.name); err == nil {
		return a, nil
	}
	group := "--user-group"
	if _, err := command(ctx, "getent", "group", s.name); err == nil {
		group = "--gid=" + s.name
	}
	if _, err := command(ctx, "useradd", "--system", group, "--no-create-home", "--home-dir", s.home, "--shell", "/usr/sbin/nologin", s.name); err != nil {
		return account{}, err
	}
	changes.add(undoCommand(ctx, "userdel", s.name))
	return lookupAccount(ctx, s.name)
}

// is reports whether the service is "active", "enabled" or "failed".
func (s service) is(ctx context.Context, state string) bool {
	_, err := command(ctx, "systemctl", "is-"+state, "--quiet", s.name)
	return err == nil
}

// journal returns the end of the service's log after a newline, or "".
func (s service) journal(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	out, err := command(ctx, "journalctl", "--unit", s.name, "--lines", "10", "--no-pager", "--output", "cat")
	if err != nil || out == "" {
		return ""
	}
	return "\nThe last lines of \"journalctl -u " + s.name + "\":\n  " + strings.ReplaceAll(out, "\n", "\n  ")
}

// account is an entry of the user database.
type account struct {
	name, home string
	uid, gid   int
}

// lookupAccount finds a user by name or ID. Unlike os/user in a static binary, getent also
// finds users of LDAP and other directories.
func lookupAccount(ctx context.Context, user string) (account, error) {
	out, err := command(ctx, "getent", "passwd", user)
	if err != nil {
		return account{}, err
	}
	fields := strings.Split(out, ":")
	if len(fields) < 7 {
		return account{}, fmt.Errorf("getent passwd %s: cannot parse the output %q", user, out)
	}
	uid, uidErr := strconv.Atoi(fields[2])
	gid, gidErr := strconv.Atoi(fields[3])
	return account{name: fields[0], home: fields[5], uid: uid, gid: gid}, errors.Join(uidErr, gidErr)
}

// command runs a system program and returns its output.
func command(ctx context.Context, name string, args ...string) (string, error) {
	path := name
	if _, err := exec.LookPath(name); err != nil && slices.Contains([]string{"useradd", "userdel"}, name) {
		path = "/usr/sbin/" + name // su leaves it out of PATH
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, path, args...) //nolint:gosec // fixed programs
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w", name, strings.Join(args, " "), err)
		if message := strings.TrimSpace(stderr.String()); message != "" {
			err = fmt.Errorf("%w: %s", err, message)
		}
	}
	return strings.TrimSpace(string(out)), err
}

// undoCommand returns a function that runs a program, even after ctx has ended.
func undoCommand(ctx context.Context, name string, args ...string) func() error {
	return func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		_, err := command(ctx, name, args...)
		return err
	}
}

// AgentInstalled reports whether this machine has the agent's service, which starts at boot.
func AgentInstalled() bool {
	return slices.ContainsFunc([]string{unitDir, packageUnitDir}, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, agentService.name+".service"))
		return err == nil
	})
}
