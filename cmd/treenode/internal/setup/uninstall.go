package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
)

// stop ends the node and the agent, and keeps them from starting at the next boot.
func (d *departure) stop(ctx context.Context) error {
	if d.dir != "" {
		return d.stopForeground(ctx)
	}
	if err := StopEnforcing(ctx); err != nil {
		return err
	}
	for _, s := range []service{agentService, nodeService} {
		if s == nodeService && !d.hasNode {
			continue
		}
		if !exists(s.ownUnit()) && !packageInstalled() {
			continue
		}
		wasEnabled := s.is(ctx, "enabled")
		if err := s.disable(ctx); err != nil {
			return err
		}
		if wasEnabled {
			d.Report("Stopped and disabled the service %s.", s.name)
		}
	}
	return nil
}

// stopForeground ends the join that holds the lock of the installation's directory, if there is one.
func (in *Installation) stopForeground(ctx context.Context) error {
	if !in.running(ctx) {
		return nil
	}
	dir, err := filepath.EvalSymlinks(in.dir)
	if err != nil {
		return err
	}
	stillRuns := fmt.Errorf("\"treenode join\" is still running in %s: stop it, and run \"treenode leave\" again", in.dir)
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, path := range descriptors {
		if target, _ := os.Readlink(path); target != dir {
			continue
		}
		info, _ := os.ReadFile(strings.Replace(path, "/fd/", "/fdinfo/", 1))
		pid, _ := strconv.Atoi(strings.Split(path, "/")[2])
		if !strings.Contains(string(info), "FLOCK") || pid == os.Getpid() || syscall.Kill(pid, syscall.SIGTERM) != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, undoTimeout)
		defer cancel() //nolint:gocritic // the loop ends here
		return poll(ctx, func() error {
			if in.running(ctx) {
				return stillRuns
			}
			return nil
		})
	}
	return stillRuns
}

// uninstall removes what join has written. It keeps the operator's own options and files. The invitation
// goes last, so that an interrupted call can be repeated.
func (d *departure) uninstall(ctx context.Context) error {
	in := d.Installation
	if d.hasNode && exists(in.Data) {
		// A disk that is too full for the mark does not prevent deleting the data.
		if err := in.markData(); err != nil && !d.request.DeleteData {
			return err
		}
	}
	backups := in.backupOption()
	initial := []string{backups.key + ": " + backups.value}
	if secrets := in.Invitation.Node; secrets != nil && secrets.QueueOrder != "" {
		initial = append(initial, "queue_order: "+secrets.QueueOrder)
	}
	if err := errors.Join(removeBlock(in.nodeOptions(), initial...), removeBlock(in.agentOptions())); err != nil {
		return err
	}
	paths := []string{in.agentFile(APICAFile), in.agentFile("token"), in.AgentState}
	nodePartlyRemoved := exists(in.keptCA()) && !exists(in.nodeOptions())
	if d.hasNode || nodePartlyRemoved {
		if in.dir == "" {
			paths = append(paths, nodeService.ownUnit())
		}
		paths = append(paths, in.nodeFile("join.token"), in.nodeFile("founding.json"), in.nodeFile(peerCRLFile),
			in.nodeFile("api.key"), in.nodeFile("api.crt"), in.nodeFile("peer.key"), in.nodeFile("peer.crt"), in.nodeFile(peerCAName+".crt"))
	}
	if in.dir == "" && !packageInstalled() {
		paths = append(paths, needrestartFile)
	}
	if in.dir == "" {
		paths = append(paths, in.Run, agentService.ownUnit(), waiterLink(), waiterService.ownUnit())
		paths = append(paths, managerPaths()...)
	} else if err := devicelock.Dir(in.Run).Withdraw(hardware.RecordFile); err != nil { // it may be older than the join
		return err
	}
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	if in.dir == "" {
		_ = os.Remove(filepath.Join(unitDir, filepath.Dir(managerDropIn))) // the directory stays if it has the administrator's files
		if _, err := command(ctx, "systemctl", "daemon-reload"); err != nil {
			return err
		}
	}
	in.removeUser(ctx, agentService)
	if d.request.DeleteData && (d.hasNode || exists(in.keptCA())) {
		if err := in.deleteData(ctx); err != nil {
			return err
		}
	} else if exists(in.keptCA()) {
		in.Report("Kept the data in %s and the audit log in %s. To delete them, run \"treenode leave\" again with --delete-data.\n%s", in.Data, in.Audit, ArchivesWarning)
	}
	if err := os.Remove(in.invitation()); err != nil {
		return err
	}
	for _, dir := range []string{in.nodeFile(""), in.NodeConfig, in.AgentConfig} {
		if os.Remove(dir) != nil && exists(dir) && (in.dir != "" || !packageInstalled()) {
			in.Report("Kept your own files in %s.", dir)
		}
	}
	switch {
	case in.dir != "":
	case packageInstalled():
		in.Report("The package is still installed. To remove it: sudo %s remove treenode", packageManager())
	case exists(localProgram):
		in.Report("The program is still installed. To remove it: sudo rm %s", localProgram)
	}
	return nil
}

// hasBlock reports whether the lines of a configuration file have join's settings.
func hasBlock(lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return isMarker(line, blockBegin) })
}

// removeBlock undoes mergeSettings. It also removes the lines initial, and then a file that has nothing else.
func removeBlock(path string, initial ...string) error {
	lines, err := readOptions(path)
	if err != nil || !hasBlock(lines) {
		return err
	}
	var text strings.Builder
	inBlock := false
	for _, line := range lines {
		switch {
		case inBlock || isMarker(line, blockBegin):
			inBlock = !isMarker(line, blockEnd)
		case strings.HasPrefix(line, "#") && isPackageDefault(line[1:]):
			text.WriteString(indentOf([]string{line[1:]}) + packageDefault + "\n") // without it, the package's node would found a cluster by itself
		case !slices.Contains(initial, strings.TrimSpace(line)):
			text.WriteString(line + "\n")
		}
	}
	if inBlock {
		return fmt.Errorf("%s: the line %q is missing; add it after the settings that \"treenode join\" manages", path, blockEnd)
	}
	if strings.TrimSpace(text.String()) == "" {
		return os.Remove(path)
	}
	return rewrite(path, text.String())
}

// rewrite replaces the content of a file, and keeps its mode and its group.
func rewrite(path, text string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	next := file{path: path, content: []byte(text), mode: info.Mode().Perm(), group: noGroup}
	// A private file needs no group, and goes to the owner of its directory; see file.owner.
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && next.mode&0o077 != 0 {
		next.group = int(owner.Gid)
	}
	return next.place()
}

// removeUser removes a service's user, unless it is the package's. A user that remains has no rights
// left, so a failure only leaves a command to the administrator.
func (in *Installation) removeUser(ctx context.Context, s service) {
	if in.dir != "" || packageInstalled() {
		return
	}
	if a, err := lookupAccount(ctx, s.name); err != nil || a.home != s.home {
		return // join has made no such user
	}
	if _, err := command(ctx, "userdel", s.name); err != nil {
		in.Report("Could not remove the system user %s (%v). To remove it: sudo userdel %[1]s", s.name, err)
	}
}

// keptCA returns the path at which Leave keeps the peer CA, which tells join whose data that is.
func (l Layout) keptCA() string { return filepath.Join(l.Data, peerCAName+".crt") }

// markData writes keptCA.
func (in *Installation) markData() error {
	ca, err := readIfExists(in.nodeFile(peerCAName + ".crt"))
	if secrets := in.Invitation.Node; secrets != nil {
		ca, err = []byte(secrets.PeerCA), nil
	}
	if err != nil {
		return err
	}
	return file{path: in.keptCA(), content: ca, mode: 0o644, group: noGroup}.place()
}

// deleteData deletes the node's data and audit, and then the user who owned them. keptCA goes last, so that
// an interrupted call can be repeated.
func (in *Installation) deleteData(ctx context.Context) error {
	dirs := []string{in.Audit, in.Data}
	if in.dir == "" {
		if nodeService.is(ctx, "active") { // somebody has set up a node on the data that an earlier leave kept
			return fmt.Errorf("the service %s uses the data in %s: stop it, or run leave without --delete-data", nodeService.name, in.Data)
		}
		dirs[0] = filepath.Dir(in.Audit)
	}
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		for _, e := range entries {
			if path := filepath.Join(dir, e.Name()); path != in.keptCA() {
				err = errors.Join(err, os.RemoveAll(path))
			}
		}
		if err == nil && dir == in.Data {
			err = os.RemoveAll(in.keptCA())
		}
		if err != nil {
			return err
		}
		if len(entries) > 0 {
			in.Report("Deleted everything in %s.", dir)
		}
		_ = os.Remove(dir) // it may be a mount point
	}
	in.removeUser(ctx, nodeService)
	return nil
}
