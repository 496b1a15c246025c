package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/transport/certs"
)

const (
	// JoinTokenLifetime is how long an invitation can add a node, or found a cluster.
	JoinTokenLifetime = 24 * time.Hour
	// optionalCallTimeout limits calls without which an invitation can still be written.
	optionalCallTimeout = 3 * time.Second
)

// InviteRequest says which machine to invite.
type InviteRequest struct {
	Name string
	// Node, if set, makes the machine a node or changes its address.
	Node *Node
	// Replace names a lost node whose place the new node takes.
	Replace string
	// Archive, if set, is the state with which the node starts a new cluster.
	Archive *Archive
	// NewCA declares that Archive belongs to this lab, whose earlier CA directory is lost.
	NewCA bool
	// EncryptionKeys, if set, is the content of the node's key file.
	EncryptionKeys string
	// Endpoints are further places to look for the cluster, whose nodes the record may not know.
	Endpoints []string
	// Login is the user's login to the cluster, or zero.
	Login login.Login
	// Connect returns an administrator's client. It is nil for a cluster that was just created.
	Connect func(endpoints []string) (*client.Client, error)
	// Warn reports a problem that does not prevent the invitation.
	Warn func(message string)
	// Flags is appended to the invite commands that messages advise. It is empty or starts with a space.
	Flags string

	waited bool // see inviteOnceRunning
}

// command returns an invite command for advice.
func (r InviteRequest) command(args ...string) string {
	return "treenode invite " + strings.Join(args, " ") + r.Flags
}

// Invite learns the cluster's members if it responds, and returns an invitation with new certificates.
// It updates the record in memory. A machine that is already
// known can be invited while the cluster is down, so that expired certificates can be renewed. After an
// error of kind unknown, the record may hold a pending token, and should be saved too.
func (c *Cluster) Invite(ctx context.Context, r InviteRequest) (*Invitation, error) {
	if err := CheckName(r.Name); err != nil {
		return nil, err
	}
	d, err := c.newDraft(ctx, r)
	if err != nil {
		return nil, err
	}
	switch classify(d.facts) {
	case caseAwaitCluster:
		return c.inviteOnceRunning(ctx, r)
	case caseFound:
		d.inv.Node.Founding = c.Founding
	case caseRestore:
		err = d.restore()
	case caseRenewOffline: // the draft has new certificates and the recorded token
		if d.inv.Node != nil {
			d.inv.Node.FoundingExpired = c.FoundingExpired()
		}
	case caseRenewNode, caseRenewAgent:
		err = d.renew(ctx)
	case caseReadmitNode:
		err = d.readmit(ctx)
	case caseAddNode, caseAdoptNode:
		err = d.addNode(ctx)
	case caseReplaceNode, caseAddAgent:
		err = d.issueTokens(ctx)
	}
	if err != nil {
		return nil, err
	}
	d.record()
	return d.inv, nil
}

// draft is an invitation that is being made, and the changes that it will make to the record.
type draft struct {
	cluster *Cluster
	request InviteRequest
	facts   inviteFacts
	inv     *Invitation
	// endpoints are where tokens are requested.
	endpoints []string
	// clusterID is empty unless the cluster has listed its members.
	clusterID string
	// nodes and machine replace those of the record if the invitation succeeds.
	nodes   []Node
	machine Machine
}

// newDraft checks the request against the cluster's members, and returns an invitation that has new
// certificates and the recorded token.
func (c *Cluster) newDraft(ctx context.Context, r InviteRequest) (*draft, error) {
	found, ms, err := c.learn(ctx, r)
	if err != nil {
		return nil, err
	}
	if other, alike := confusable.FindSimilar(r.Name, slices.Sorted(maps.Keys(c.Machines))); alike && !r.waited {
		r.Warn(confusable.Describe("machine", r.Name, other))
	}
	nodes, err := c.nodesAfter(r, &ms)
	if err != nil {
		return nil, err
	}
	m := c.Machines[r.Name]
	node, isNode := findNode(nodes, r.Name)
	_, wasNode := findNode(c.Nodes, r.Name)
	_, isMember := findMember(ms.members, r.Name)
	facts := inviteFacts{
		wasNode: wasNode, isNode: isNode, isMember: isMember, hasToken: m.AgentToken != "", replaces: r.Replace != "",
		restores: r.Archive != nil, mayFound: len(c.Founding) > 0 && !c.FoundingExpired(), answered: found.exists(), hasLeader: ms.current, waited: r.waited,
	}
	// An earlier --replace lasts until the node is added anew, or the node to be replaced is back.
	if old, _ := findMember(ms.members, m.Replaces); facts.addsNode() || old.Healthy || facts.replaces {
		m.Replaces = r.Replace
	}
	inv := &Invitation{
		Name: r.Name, Issued: time.Now().UTC(), Nodes: found.foreignLast(withoutNode(nodes, m.Replaces)), CA: c.CA(),
		AgentToken: cmp.Or(m.PendingToken, m.AgentToken), Unconfirmed: !ms.current,
	}
	if isNode {
		inv.Node, err = c.nodeSecrets(node)
		if err != nil {
			return nil, err
		}
		inv.Node.PeerCRL = string(c.peerCRL)
		inv.Node.EncryptionKeys = r.EncryptionKeys
	} else if r.EncryptionKeys != "" && !facts.restores {
		return nil, fmt.Errorf("only nodes have encryption keys, and %s is not one: to make it a node, add --node with its address", r.Name)
	}
	endpoints := found.endpoints
	if !found.exists() {
		endpoints = Endpoints(c.Nodes)
	}
	return &draft{cluster: c, request: r, facts: facts, inv: inv, endpoints: endpoints, clusterID: ms.clusterID, nodes: nodes, machine: m}, nil
}

// renew checks the recorded token, and reuses it unchecked if the cluster has trouble.
func (d *draft) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	err := d.issueTokens(ctx)
	if err == nil || d.inv.AgentToken == "" {
		return err
	}
	d.inv.Unconfirmed = true
	d.request.Warn(fmt.Sprintf("cannot query the cluster (%s), so the agent's token is reused without checking it", cmp.Or(string(client.CodeOf(err)), err.Error())))
	return nil
}

// readmit is like renew, but tolerates no error: the node could not join without a join token.
func (d *draft) readmit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	return d.issueTokens(ctx)
}

// addNode issues a node's tokens, or leaves the invitation with certificates alone if there is no leader.
// The node may be a member already, without whose new certificates the cluster can't elect one.
func (d *draft) addNode(ctx context.Context) error {
	err := d.issueTokens(ctx)
	if d.facts.hasLeader || !isUnavailable(err) || ctx.Err() != nil {
		return err
	}
	d.inv.AgentToken, d.inv.Node.JoinToken = "", ""
	return nil
}

// record enters the finished invitation into the record.
func (d *draft) record() {
	c, inv, m := d.cluster, d.inv, d.machine
	if inv.Node != nil {
		wasRemoved := inv.Node.JoinToken != "" && m.MemberOf == d.clusterID
		if d.facts.addsNode() || wasRemoved {
			c.Founding, m.MemberOf = nil, ""
			c.cancelReplacement(inv.Name) // that was an earlier node of this name
		}
		if inv.Node.JoinToken != "" {
			m.MemberOf = "" // also after a restore, the token now tells whether the node has joined
		}
		before, _ := findNode(c.Nodes, inv.Name)
		if d.facts.wasNode && !slices.Contains(d.nodes, before) {
			m.MovedFrom = cmp.Or(m.MovedFrom, before.API())
		}
		m.PeerCerts = append(slices.DeleteFunc(m.PeerCerts, isExpired), inv.Node.PeerCert)
	}
	if !c.FoundingExpired() { // the time of an invitation could make the tokens valid again
		m.Invited = inv.Issued
	}
	m.AgentOnly = inv.Node == nil
	if inv.AgentToken != "" && !inv.Founds() { // a cluster with the former token may exist after all
		m.AgentToken, m.PendingToken = inv.AgentToken, ""
	}
	c.Nodes, c.Machines[inv.Name] = d.nodes, m
}

// isUnavailable reports whether the cluster has neither applied nor rejected a request.
func isUnavailable(err error) bool {
	var failed *client.Error
	return errors.As(err, &failed) && !failed.IsRejected() && !client.IsUnknown(err)
}

// inviteOnceRunning waits for a cluster that may be starting, and begins again, so that no machine is
// invited without the members being known.
func (c *Cluster) inviteOnceRunning(ctx context.Context, r InviteRequest) (*Invitation, error) {
	admin, err := r.Connect(Endpoints(c.Nodes))
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	if _, err := admin.Users(ctx); err != nil {
		return nil, err
	}
	r.waited = true
	return c.Invite(ctx, r)
}

// HasResponded reports whether a node of the cluster responded to the latest Invite.
func (c *Cluster) HasResponded() bool { return c.found.exists() }

// cancelReplacement keeps the certificates of the named node from being revoked by a successor.
func (c *Cluster) cancelReplacement(old string) {
	for name, m := range c.Machines {
		if m.Replaces == old {
			m.Replaces = ""
			c.Machines[name] = m
		}
	}
}

// nodesAfter returns the nodes with the request's changes. A replaced node stays until the cluster has
// removed it.
func (c *Cluster) nodesAfter(r InviteRequest, ms *membership) ([]Node, error) {
	_, wasNode := findNode(c.Nodes, r.Name)
	if r.Replace != "" && !(wasNode && c.Machines[r.Name].Replaces == r.Replace) { // unless repeated
		_, found := findNode(c.Nodes, r.Replace)
		switch {
		case r.Replace == r.Name:
			return nil, fmt.Errorf("replace: to reinstall %s at its address, invite it without --replace", r.Name)
		case r.Node == nil:
			return nil, errors.New("replace: --node with the new machine's address is also needed")
		case wasNode && (c.Machines[r.Name].MemberOf != "" || !ms.current):
			return nil, fmt.Errorf("replace: %s is already a node", r.Name)
		case !found:
			return nil, fmt.Errorf("replace: %s is not a node of this cluster", r.Replace)
		}
	}
	// The cluster would refuse the new node.
	if old, _ := findMember(ms.members, r.Replace); old.Healthy {
		return nil, fmt.Errorf("replace: %s is still running. Stop it first, or leave out --replace and run \"treenode cluster remove %[1]s\" later", r.Replace)
	}
	if r.Node == nil {
		member, isMember := findMember(ms.members, r.Name)
		switch {
		case wasNode:
		case isMember:
			return nil, fmt.Errorf("%s is a member that was set up manually, at %s. To invite it, pass --node with its API address; its peer port then becomes the API port plus 1", r.Name, member.Peer)
		case ms.hasToken(fsm.ReturnID(r.Name)):
			return nil, fmt.Errorf("%s was a node before the restore, but its address is not in %s. Invite it with its address: %s", r.Name, clusterFile, r.command(r.Name, "--node", "ADDRESS"))
		}
		return c.Nodes, nil
	}
	if old, _ := findNode(c.Nodes, r.Replace); old.Peer() == r.Node.Peer() {
		return nil, fmt.Errorf("replace: the new address is the current address of %s; to reinstall that machine, invite %s without --replace", old.Name, old.Name)
	}
	// After a restore, the record may have nodes that are long gone, and whose addresses have been reused.
	nodes := slices.DeleteFunc(withNode(c.Nodes, *r.Node), func(n Node) bool {
		lost := r.Archive != nil || ms.predates(c.Machines[n.Name])
		displaced := lost && n.Name != r.Name && checkNodes([]Node{n, *r.Node}) != nil
		if displaced {
			r.Warn(fmt.Sprintf("%s at %s no longer counts as a node, because its address conflicts with that of %s", n.Name, n.API(), r.Name))
		}
		return displaced
	})
	return nodes, checkNodes(nodes)
}

// nodeSecrets issues a node's certificates.
func (c *Cluster) nodeSecrets(n Node) (*NodeSecrets, error) {
	peers, err := certs.LoadAuthority(c.peerCA)
	if err != nil {
		return nil, err
	}
	api, err := certs.LoadAuthority(c.apiCA)
	if err != nil {
		return nil, err
	}
	until := time.Now().Add(certLifetime)
	peer, err := peers.NewPeer(n.Name, until)
	if err != nil {
		return nil, err
	}
	hosts := []string{n.Host}
	if n.Name != n.Host && hostNamePattern.MatchString(n.Name) {
		hosts = append(hosts, n.Name)
	}
	server, err := api.NewServer(n.Name, hosts, until)
	if err != nil {
		return nil, err
	}
	return &NodeSecrets{
		PeerCA: string(c.peerCA.Cert), PeerCert: string(peer.Cert), PeerKey: string(peer.Key),
		APICert: string(server.Cert), APIKey: string(server.Key), QueueOrder: c.QueueOrder,
	}, nil
}
