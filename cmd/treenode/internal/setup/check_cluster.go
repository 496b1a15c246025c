package setup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/certs"
)

// fitToCluster looks for the running cluster, which the invitation may predate. It replaces in.Invitation
// with one that founds no second cluster and undoes no revocation, or returns an error.
func (in *Installation) fitToCluster(ctx context.Context) (err error) {
	inv, old := *in.Invitation, in.previous
	id, _ := datadir.ReadAny(in.Data) // checkData has accepted it
	isMember := id.ClusterID != "" && (id.PledgedTo == "" || id.Logged)
	// Until the cluster is founded, "treenode init" may correct the founders.
	stillFounding := old != nil && old.Founds() && inv.Founds() && !isMember
	in.startFilesChanged = stillFounding && !bytes.Equal(founding.Marshal(old.Node.Founding), founding.Marshal(inv.Node.Founding))
	known := inv.Nodes
	if old != nil && !stillFounding {
		for _, n := range old.Nodes {
			if _, found := findNode(known, n.Name); !found && checkNodes(withNode(known, n)) == nil {
				known = withNode(known, n)
			}
		}
	}
	in.cluster, err = discover(ctx, inv.CA, Endpoints(known), nil)
	if err != nil {
		return err
	}
	in.Invitation = &inv
	if inv.Unconfirmed { // the nodes that the invitation names may all be gone
		inv.Nodes = known
		if inv.Node == nil {
			inv.Nodes = withoutNode(known, inv.Name)
		}
	}
	if inv.Node == nil {
		if old != nil && old.Node != nil && in.running(ctx) && slices.Contains(in.cluster.endpoints, old.Self().API()) {
			return fmt.Errorf("this machine runs a node, but the invitation is only for an agent, so it would not renew the node's certificates. "+
				"At the administrator's computer, run:\n  treenode invite %s --node %s | ssh %[1]s sudo treenode join", inv.Name, old.Self().API())
		}
		return nil
	}
	if err := in.checkNoSecondCluster(id); err != nil {
		return err
	}
	inv.Node = new(*inv.Node)
	if old != nil && old.Node != nil {
		inv.Node.PeerCRL = mergeCRLs(inv.Node.PeerCRL, old.Node.PeerCRL)
	}
	switch {
	case inv.Node.JoinToken != "":
		in.startFilesChanged = old != nil && old.Node != nil && old.Node.JoinToken != inv.Node.JoinToken
		return in.checkRemoved(ctx, id)
	case isMember && old != nil && old.Node != nil && slices.Equal(old.Nodes, inv.Nodes):
		// A member ignores the options with which it became one, but removing them would restart it.
		inv.Node.Founding = old.Node.Founding
		inv.Node.JoinToken = old.Node.JoinToken
		inv.Node.Replaces = old.Node.Replaces
	case inv.Node.FoundingExpired && old != nil && old.Founds() && !isMember && !in.cluster.exists():
		// A node that gives up its founding credentials concludes that the cluster has run, and refuses new ones.
		return fmt.Errorf("%s is waiting to create a cluster, but the first tokens have expired. If the cluster has never run, "+
			"repeat \"treenode init\" with its nodes, and invite %[1]s again. If all nodes have lost their data, %s", inv.Name, restoreAdvice(inv.Name))
	case inv.Founds() && (isMember || in.cluster.exists()):
		inv.Node.Founding = nil
		inv.Nodes = known
		if !isMember {
			in.Report("The cluster already exists, so %s joins it instead of creating one.", inv.Name)
		}
	case inv.Founds() && old != nil && !old.Founds():
		inv.Node.Founding = nil
		inv.Nodes = known
		in.Report("The cluster has run before, so %s waits for it instead of creating one. If all nodes have lost their data, %s", inv.Name, restoreAdvice(inv.Name))
	case inv.Founds() && !in.hasData() && time.Since(inv.Issued) > JoinTokenLifetime:
		// A bare machine can't tell whether the cluster has run, and has replaced the founding tokens. Invite can.
		return fmt.Errorf("the invitation would create a cluster, which it may do only for a day, but it was made at %s and this machine's clock says %s. "+
			"Invite %s again. If all nodes are lost, %s", inv.Issued.Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339), inv.Name, restoreAdvice(inv.Name))
	case inv.Founds() && !in.running(ctx):
		return in.listenForCluster(ctx)
	case !inv.Founds() && !inv.Restores && !isMember && len(inv.Nodes) == 1:
		problem := fmt.Sprintf("%s is the cluster's only node, and has no data. To start with an empty cluster, run \"treenode init\" with another --ca-dir. Otherwise, %s",
			inv.Name, restoreAdvice(inv.Name))
		if old == nil && !in.FilesOnly { // the node would wait for ever, and be in the way of the restore
			return errors.New(problem)
		}
		in.Report("%s", problem)
	}
	return nil
}

// keepAgentToken puts the installed token into an unconfirmed invitation, unless the cluster accepts the
// invitation's. The token of an old copy of the CA directory would lock out an agent that works.
func (in *Installation) keepAgentToken(ctx context.Context) error {
	inv := in.Invitation
	if !inv.Unconfirmed {
		return nil
	}
	if inv.Founds() && (!in.hasData() || in.startFilesChanged) { // a new cluster knows only the founding tokens
		return nil
	}
	text, err := readIfExists(in.agentFile("token"))
	if err != nil {
		return err
	}
	installed := strings.TrimSpace(string(text))
	switch hasToken := in.previous != nil && auth.Plausible(installed); {
	case inv.AgentToken == "" && (!hasToken || in.previous.Node == nil):
		return fmt.Errorf("the invitation only renews certificates, but this machine has not joined as a node: invite %s again when the cluster has a leader", inv.Name)
	case !hasToken, installed == inv.AgentToken:
		return nil
	}
	if inv.AgentToken != "" && in.cluster.exists() {
		ctx, cancel := context.WithTimeout(ctx, membersTimeout)
		defer cancel()
		if checkAgentToken(ctx, inv, in.cluster.endpoints) == nil {
			return nil
		}
	}
	in.Report("The cluster has not confirmed the invitation's token, so the agent keeps its current one.")
	inv.AgentToken = installed
	return nil
}

// listenForCluster returns an error if a node that the founding invitation does not name calls the peer
// port. That node belongs to a cluster that has grown, and takes this one for a member that is down.
func (in *Installation) listenForCluster(ctx context.Context) error {
	if in.ListenFor == 0 {
		return nil
	}
	inv, self := in.Invitation, in.Invitation.Self()
	pair, err := tls.X509KeyPair([]byte(inv.Node.PeerCert), []byte(inv.Node.PeerKey))
	if err != nil {
		return err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	config.ClientCAs.AppendCertsFromPEM([]byte(inv.Node.PeerCA))
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(self.listenHost(), strconv.Itoa(self.Port+1)))
	if err != nil {
		return err
	}
	defer l.Close() //nolint:errcheck // it has sent nothing
	ctx, cancel := context.WithTimeout(ctx, in.ListenFor)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	for {
		raw, err := l.Accept()
		if ctx.Err() != nil && err != nil {
			return nil
		} else if err != nil {
			return err
		}
		conn := tls.Server(raw, config)
		err = conn.HandshakeContext(ctx)
		_ = raw.Close()
		if err != nil {
			continue // not a node of this CA
		}
		name, isPeer := certs.PeerName(conn.ConnectionState().PeerCertificates[0])
		if _, isFounder := findNode(inv.Nodes, name); isPeer && !isFounder {
			host, _, _ := net.SplitHostPort(raw.RemoteAddr().String())
			return fmt.Errorf("the invitation would create a second cluster: the cluster already exists, and its node %s at %s is contacting this machine. "+
				"At the administrator's computer, run the following command (change the port if that node does not use %d):\n  treenode invite %s --endpoint %s | ssh %[4]s sudo treenode join",
				name, host, self.Port, inv.Name, net.JoinHostPort(host, strconv.Itoa(self.Port)))
		}
	}
}

// Unfounded reports whether the installed node is to found a cluster, and has not yet.
func (in *Installation) Unfounded() bool {
	id, err := datadir.ReadAny(in.Data)
	return in.Invitation.Founds() && len(in.Invitation.Nodes) > 1 && err == nil && id.ClusterID == ""
}

// checkRemoved decides about the data of a node whose invitation has a join token, and which was therefore
// no member. A removed node can return only without its data.
func (in *Installation) checkRemoved(ctx context.Context, id datadir.Identity) error {
	inv, old := in.Invitation, in.previous
	sameToken := old != nil && old.Node != nil && old.Node.JoinToken == inv.Node.JoinToken
	if id.ClusterID == "" || id.Joining || !id.Logged || sameToken {
		return nil
	}
	web, err := inv.probeClient()
	if err != nil {
		return err
	}
	defer web.CloseIdleConnections()
	others := withoutNode(inv.Nodes, inv.Name)
	i := slices.IndexFunc(others, func(n Node) bool { return slices.Contains(in.cluster.endpoints, n.API()) && probe(ctx, web, n) == nil })
	if i < 0 { // only a cluster that works can replace the data
		return nil
	}
	switch running, _ := clusterAt(ctx, web, others[i].API()); {
	case running != id.ClusterID:
		return fmt.Errorf("%s holds the data of %s from before the cluster was restored. Stop the node, run the following command, and join again:\n  mv %[1]s %[1]s.old", in.Data, inv.Name)
	case probe(ctx, web, inv.Self()) == nil: // it has joined since it was invited
		return nil
	case in.dir != "" && in.running(ctx):
		return fmt.Errorf("%s holds the data of %s from before that node was removed. Stop the \"treenode join\" process that uses it, and join again", in.Data, inv.Name)
	}
	in.removedData = id.Instance
	return nil
}

// setRemovedDataAside moves the data that checkRemoved has found into a subdirectory. The data directory
// itself stays, because it may be a mount point.
func (in *Installation) setRemovedDataAside(ctx context.Context, changes *undoLog) error {
	if in.removedData == "" {
		return nil
	}
	if in.dir == "" && !nodeService.is(ctx, "failed") && nodeService.is(ctx, "enabled") {
		if _, err := command(ctx, "systemctl", "stop", nodeService.name); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(in.Data)
	if err != nil {
		return err
	}
	aside := filepath.Join(in.Data, removedPrefix+in.removedData)
	if err := errors.Join(os.MkdirAll(aside, 0o700), os.Lchown(aside, ownerForRoot(in.Data), -1)); err != nil {
		return err
	}
	changes.add(func() error { return os.Remove(aside) })
	var names []string
	for _, e := range entries {
		if name := e.Name(); name != datadir.IdentityFile && name != "lost+found" && !strings.HasPrefix(name, removedPrefix) {
			names = append(names, name)
		}
	}
	// The identity moves last, so that the next join finishes an interrupted move.
	for _, name := range append(names, datadir.IdentityFile) {
		from, to := filepath.Join(in.Data, name), filepath.Join(aside, name)
		if err := os.Rename(from, to); err != nil {
			return err
		}
		changes.add(func() error { return errors.Join(os.RemoveAll(from), os.Rename(to, from)) })
	}
	in.Report("%s was removed from the cluster, and returns as a new node. Its old data is in %s.", in.Invitation.Name, aside)
	return nil
}

// removedPrefix starts the name of a directory with the data of a removed node.
const removedPrefix = "removed-"
