package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// JoinTokenLifetime is how long the invitation of an added node can be used.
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
	// Connect returns an administrator's client. It is not called for the first
	// invitation of a founding node.
	Connect func() (*client.Client, error)
	// Warn reports a problem that does not prevent the invitation.
	Warn func(message string)
}

// Invite returns an invitation with new certificates, and updates the record in memory.
// A machine that is already known can be invited while the cluster is down, so that
// expired certificates can be renewed.
func (c *Cluster) Invite(ctx context.Context, r InviteRequest) (*Invitation, error) {
	if err := CheckName(r.Name); err != nil {
		return nil, err
	}
	// The first invitation of a founding node comes before there is a cluster to ask.
	m := c.Machines[r.Name]
	founding := m.AgentToken != "" && m.Invited.IsZero() && c.Founding != nil
	if !founding {
		c.dropRemovedNodes(ctx, r)
	}
	nodes, err := c.nodesAfter(r)
	if err != nil {
		return nil, err
	}
	_, wasNode := findNode(c.Nodes, r.Name)
	node, isNode := findNode(nodes, r.Name)
	added := isNode && !wasNode
	if added {
		m.Replaces = r.Replace
	}
	inv := &Invitation{Name: r.Name, Issued: time.Now().UTC(), Nodes: nodes, CA: c.CA(), AgentToken: m.AgentToken}
	if isNode {
		if inv.Node, err = c.nodeSecrets(node); err != nil {
			return nil, err
		}
		if !added {
			inv.Node.Founding = c.Founding
		}
	}
	switch {
	case added || m.AgentToken == "":
		if err := c.issueTokens(ctx, r, inv, m.Replaces); err != nil {
			return nil, err
		}
	case !founding:
		ctx, cancel := context.WithTimeout(ctx, optionalCallTimeout)
		defer cancel()
		if err := c.issueTokens(ctx, r, inv, m.Replaces); err != nil {
			r.Warn(fmt.Sprintf("the cluster could not be asked (%s), so the agent's token is reused unchecked", cmp.Or(string(client.CodeOf(err)), err.Error())))
		}
	}
	if added && r.Replace != "" {
		if err := c.revoke(r.Replace); err != nil {
			return nil, err
		}
	}
	if added {
		c.Founding = nil
		for name, other := range c.Machines {
			if other.Replaces == r.Name { // that was an earlier node of this name
				other.Replaces = ""
				c.Machines[name] = other
			}
		}
	}
	if isNode {
		inv.Node.PeerCRL = string(c.peerCRL)
		m.PeerCerts = append(slices.DeleteFunc(m.PeerCerts, isExpired), inv.Node.PeerCert)
	}
	m.AgentToken, m.Invited = inv.AgentToken, inv.Issued
	c.Nodes, c.Machines[r.Name] = nodes, m
	return inv, nil
}

// revoke adds a node's peer certificates to the revocation list.
func (c *Cluster) revoke(name string) error {
	m := c.Machines[name]
	if len(m.PeerCerts) == 0 {
		return nil
	}
	revoked, err := input.Certificates(clusterFile, []byte(strings.Join(m.PeerCerts, "")))
	if err != nil {
		return err
	}
	ca, err := certs.LoadAuthority(c.peerCA)
	if err != nil {
		return err
	}
	list, err := ca.Revoke(c.peerCRL, revoked, ca.Ends())
	if err != nil {
		return err
	}
	m.PeerCerts, m.Replaces = nil, ""
	c.peerCRL, c.Machines[name] = list, m
	return nil
}

func isExpired(certPEM string) bool {
	all, err := input.Certificates(clusterFile, []byte(certPEM))
	return err == nil && time.Now().After(all[0].NotAfter)
}

// nodesAfter returns the nodes with the request's changes.
func (c *Cluster) nodesAfter(r InviteRequest) ([]Node, error) {
	nodes := slices.Clone(c.Nodes)
	_, wasNode := findNode(nodes, r.Name)
	if r.Replace != "" && !(wasNode && c.Machines[r.Name].Replaces == r.Replace) { // unless repeated
		_, found := findNode(nodes, r.Replace)
		switch {
		case r.Replace == r.Name:
			return nil, fmt.Errorf("replace: to reinstall %s at its address, invite it without --replace", r.Name)
		case r.Node == nil:
			return nil, errors.New("replace: it needs --node with the new machine's address")
		case wasNode:
			return nil, fmt.Errorf("replace: %s is already a node", r.Name)
		case !found:
			return nil, fmt.Errorf("replace: %s is not a node of this cluster", r.Replace)
		}
		nodes = slices.DeleteFunc(nodes, func(n Node) bool { return n.Name == r.Replace })
	}
	if r.Node == nil {
		return nodes, nil
	}
	if old, _ := findNode(c.Nodes, r.Replace); old.Peer() == r.Node.Peer() {
		return nil, fmt.Errorf("replace: %s has that address; to reinstall it, invite %s itself", old.Name, old.Name)
	}
	if wasNode {
		nodes[slices.IndexFunc(nodes, func(n Node) bool { return n.Name == r.Name })] = *r.Node
	} else {
		nodes = append(nodes, *r.Node)
	}
	return nodes, checkNodes(nodes)
}

// issueTokens asks the cluster for the tokens that the machine lacks: a join token if it
// is to be a node and is not a member, and an agent token if it has no valid one.
func (c *Cluster) issueTokens(ctx context.Context, r InviteRequest, inv *Invitation, replaces string) error {
	admin, err := r.Connect()
	if err != nil {
		return err
	}
	defer admin.Close()
	if inv.Node != nil {
		status, err := admin.Members(ctx)
		if err != nil {
			return err
		}
		if _, isMember := findMember(status.Members, inv.Name); !isMember {
			// The cluster would refuse the new node, and later invitations would revoke a working one.
			if old, _ := findMember(status.Members, replaces); old.Healthy {
				return fmt.Errorf("replace: %s is still running. Stop it first, or leave out --replace and run \"treenode cluster remove %[1]s\" later", replaces)
			}
			made, err := admin.MakeJoinToken(ctx, inv.Name, JoinTokenLifetime)
			if err != nil {
				return err
			}
			inv.Node.JoinToken, inv.Node.Replaces, inv.Node.Founding = made.Token, replaces, nil
		}
	}
	if inv.AgentToken != "" {
		if err := checkAgentToken(ctx, inv, Endpoints(c.Nodes)); client.CodeOf(err) != wire.CodeUnauthenticated {
			return err
		}
	}
	token, err := admin.IssueAgentToken(ctx, inv.Name)
	if err == nil {
		inv.AgentToken = token
	}
	return err
}

// checkAgentToken returns nil if the cluster at endpoints accepts the invitation's token.
func checkAgentToken(ctx context.Context, inv *Invitation, endpoints []string) error {
	l := inv.agentLogin()
	l.Endpoints = endpoints
	c, err := l.NewClient()
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.WhoAmI(ctx)
	return Brief(err)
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
		APICert: string(server.Cert), APIKey: string(server.Key),
	}, nil
}
