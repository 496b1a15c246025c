package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/internal/portprobe"
	"github.com/treenode/treenode/transport/wire"
)

// AddressError means that the node can't listen at its address on this machine.
type AddressError struct{ error }

// Check returns an error if the invitation can't work on this machine, or would overwrite
// another setup. It changes nothing.
func (in *Installation) Check(ctx context.Context) error {
	if err := in.checkPrevious(); err != nil {
		return err
	}
	inv := in.Invitation
	if err := inv.checkDates(time.Now()); err != nil {
		return err
	}
	if inv.Node != nil {
		if err := in.checkRestore(ctx); err != nil {
			return err
		}
		if err := in.checkData(); err != nil {
			return err
		}
		if err := in.checkAddress(ctx); err != nil {
			return err
		}
	}
	if err := in.fitToCluster(ctx); err != nil {
		return err
	}
	if err := in.keepAgentToken(ctx); err != nil {
		return err
	}
	if inv = in.Invitation; inv.Node != nil {
		files, settings := in.nodeConfig(inv)
		options, err := mergeSettings(in.nodeOptions(), settings, ": ")
		if err != nil {
			return err
		}
		if options, err = in.withKeyOption(options); err != nil {
			return err
		}
		if old := in.previous; old == nil || old.Node == nil || old.Node.QueueOrder == "" {
			options = withInitialOption(options, setting{"queue_order", inv.Node.QueueOrder})
		}
		if old := in.previous; old == nil || old.Node == nil {
			options = withInitialOption(options, in.backupOption())
		}
		if in.CheckOptions != nil {
			if err := in.CheckOptions(in.nodeOptions(), options); err != nil {
				return fmt.Errorf("the node could not read its configuration file after join adds its settings; write one option per line in that file: %w", err)
			}
		}
		in.nodeFiles = slices.Concat(files, []file{{path: in.nodeOptions(), content: options}})
	}
	files, settings := in.agentConfig(inv)
	if in.Root != "" && in.Root != "/" {
		settings = append(settings, setting{"TREENODE_ROOT", in.Root})
	}
	options, err := mergeSettings(in.agentOptions(), settings, "=")
	if err != nil {
		return err
	}
	in.agentFiles = slices.Concat(files, []file{{path: in.agentOptions(), content: options}})
	return in.checkCluster(ctx)
}

// checkPrevious compares the invitation with the one that is installed.
func (in *Installation) checkPrevious() (err error) {
	in.previous, err = in.installedInvitation()
	if errors.Is(err, ErrNotJoined) {
		return nil
	}
	if err != nil {
		return err
	}
	switch old, inv := in.previous, in.Invitation; {
	case old.CA != inv.CA:
		return fmt.Errorf("this machine belongs to another cluster, at %s. %s", strings.Join(Endpoints(old.Nodes), ","), in.howToLeave())
	case old.Name != inv.Name:
		return fmt.Errorf("this machine has joined as %s, but the invitation is for %s. %s", old.Name, inv.Name, in.howToLeave())
	case old.Issued.After(inv.Issued):
		in.Report("A newer invitation, issued at %s, is already installed and stays in use.", old.Issued.Format(time.RFC3339))
		in.Invitation = old
	case old.Issued.Equal(inv.Issued) && in.hasData():
		// It is repeated, as at each start of a container. The data and the keys may be newer than its own.
		in.Invitation = inv.installed()
	}
	return nil
}

// ArchivesWarning must follow any advice to run "treenode leave --delete-data".
const ArchivesWarning = "--delete-data also deletes the node's automatic backups, which may be the last archives. Copy them away first."

func (in *Installation) howToLeave() string {
	leave := "sudo treenode leave"
	switch {
	case in.dir != "":
		return "Use another --dir."
	case in.previous == nil && !exists(in.keptCA()): // it was set up by hand
		return fmt.Sprintf("To leave that cluster, run \"systemctl disable --now %s %s\", and move %s, %s and %s away.",
			nodeService.name, agentService.name, in.Data, in.NodeConfig, in.AgentConfig)
	case in.Invitation.Node != nil && exists(filepath.Join(in.Data, datadir.IdentityFile)):
		return "To leave the cluster and delete the node's data, run: " + leave + " --delete-data\n" + ArchivesWarning
	}
	return "To leave the cluster, run: " + leave
}

// checkData rejects a data directory of another node. The installed peer CA identifies the
// cluster, because a cluster has no ID yet when its founding invitations are made.
func (in *Installation) checkData() error {
	id, err := datadir.ReadAny(in.Data)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	ca, err := readIfExists(in.nodeFile(peerCAName + ".crt"))
	if err == nil && ca == nil {
		ca, err = readIfExists(in.keptCA())
	}
	if err != nil {
		return err
	}
	if string(ca) != in.Invitation.Node.PeerCA && !in.isFreshlyRestored(id) {
		return fmt.Errorf("%s holds the data of node %s of another cluster. %s", in.Data, id.NodeID, in.howToLeave())
	}
	if id.NodeID != in.Invitation.Name {
		return fmt.Errorf("%s holds the data of node %s, but the invitation is for %s. %s", in.Data, id.NodeID, in.Invitation.Name, in.howToLeave())
	}
	return nil
}

// checkAddress returns an error unless the node's address is this machine's and its ports
// are free, or held by the node itself.
func (in *Installation) checkAddress(ctx context.Context) error {
	self := in.Invitation.Self()
	addresses, err := net.DefaultResolver.LookupHost(ctx, self.Host)
	if err != nil {
		return &AddressError{fmt.Errorf("the address of %s can't be resolved: %w", self.Name, err)}
	}
	if !slices.ContainsFunc(addresses, func(a string) bool { return tryListen(ctx, a, 0) == nil }) {
		return &AddressError{fmt.Errorf("the node %s should listen at %s, but this machine has no such address (it has %s)",
			self.Name, self.Host, cmp.Or(strings.Join(localAddresses(""), ", "), "only loopback"))}
	}
	if in.previous != nil && in.previous.Self().Port == self.Port && in.running(ctx) {
		return nil
	}
	for _, port := range []int{self.Port, self.Port + 1} {
		err := tryListen(ctx, self.listenHost(), port)
		if errors.Is(err, syscall.EADDRINUSE) {
			return &AddressError{fmt.Errorf("port %d of %s is in use; run \"ss -ltnp\" to see which program uses it", port, self.Host)}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func tryListen(ctx context.Context, host string, port int) error {
	return portprobe.Check(ctx, net.JoinHostPort(host, strconv.Itoa(port)))
}

// checkCluster makes sure that the machine can use the running cluster. Founding nodes have no cluster
// yet, and a renewal must work while the cluster is down.
func (in *Installation) checkCluster(ctx context.Context) error {
	inv := in.Invitation
	hasData := inv.Node != nil && in.hasData() // the cluster may have no leader until this node runs
	if hasData && in.previous != nil && in.previous.AgentToken == inv.AgentToken {
		return nil
	}
	endpoints := in.cluster.endpoints
	if !in.cluster.exists() {
		endpoints = Endpoints(withoutNode(inv.Nodes, inv.Name))
		if in.previous != nil || inv.Founds() || inv.Restores || hasData || len(endpoints) == 0 {
			return nil
		}
	}
	err := checkAgentToken(ctx, inv, endpoints)
	switch rejected := client.CodeOf(err) == wire.CodeUnauthenticated; {
	case err != nil && in.previous != nil && (!rejected || in.previous.AgentToken == inv.AgentToken):
		return nil
	case hasData && isUnavailable(err):
		return nil
	case rejected:
		return fmt.Errorf("the cluster rejects the invitation's token, which was revoked or replaced: invite %s again", inv.Name)
	case err != nil && inv.Node != nil && !in.cluster.exists():
		return fmt.Errorf("the cluster at %s can't be used from this machine: %w\nIf all nodes are lost, %s", strings.Join(endpoints, ","), err, restoreAdvice(inv.Name))
	case inv.Node != nil && isUnavailable(err):
		return fmt.Errorf("the cluster at %s can't be used from this machine: %w\n%s", strings.Join(endpoints, ","), err, recoverAdvice)
	case err != nil:
		return fmt.Errorf("the cluster at %s can't be used from this machine: %w", strings.Join(endpoints, ","), err)
	}
	return in.checkHardware(ctx, endpoints)
}

const recoverAdvice = "If most nodes have lost their data for good, waiting does not help: see \"treenode recover\" in docs/operating/backup.md"

func restoreAdvice(name string) string {
	return fmt.Sprintf("restore a backup from the administrator's computer:\n  treenode invite %s --restore ARCHIVE | ssh %[1]s sudo treenode join", name)
}

// running reports whether this installation's node, or its foreground process, runs.
func (in *Installation) running(ctx context.Context) bool {
	if in.dir == "" {
		return nodeService.is(ctx, "active")
	}
	lock, err := in.lockDir()
	if err == nil {
		_ = lock.Close()
	}
	return errors.Is(err, syscall.EWOULDBLOCK)
}
