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
	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/internal/usertoken"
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
	// Endpoints are further places to look for the cluster, whose nodes the record may not know.
	Endpoints []string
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
// It updates the record in memory. A machine that is already known can be invited while the cluster is
// down, so that expired certificates can be renewed. After an error of kind unknown, the record may hold
// a pending token, and should be saved too.
func (c *Cluster) Invite(ctx context.Context, r InviteRequest) (*Invitation, error) {
	if err := CheckName(r.Name); err != nil {
		return nil, err
	}
	found, ms, err := c.learn(ctx, r)
	if err != nil {
		return nil, err
	}
	c.answered, c.confirmed = found.exists(), ms.current
	if other, found := confusable.Alike(r.Name, slices.Sorted(maps.Keys(c.Machines))); found && !r.waited {
		r.Warn(confusable.Describe("machine", r.Name, other))
	}
	nodes, err := c.nodesAfter(r, &ms)
	if err != nil {
		return nil, err
	}
	m := c.Machines[r.Name]
	before, wasNode := findNode(c.Nodes, r.Name)
	node, isNode := findNode(nodes, r.Name)
	added := isNode && !wasNode
	if old, _ := findMember(ms.members, m.Replaces); added || old.Healthy || r.Replace != "" {
		m.Replaces = r.Replace
	}
	inv := &Invitation{
		Name: r.Name, Issued: time.Now().UTC(), Nodes: withoutNode(nodes, m.Replaces), CA: c.CA(), AgentToken: cmp.Or(m.PendingToken, m.AgentToken),
	}
	if isNode {
		if inv.Node, err = c.nodeSecrets(node); err != nil {
			return nil, err
		}
		if !added && !found.exists() {
			inv.Node.Founding = c.Founding
		}
	}
	inv.Unconfirmed = !ms.current
	switch lacksToken := added || m.AgentToken == ""; {
	case lacksToken && wasNode && !found.exists(): // only its certificates are renewed
	case lacksToken && !found.exists() && !r.waited:
		return c.inviteOnceRunning(ctx, r)
	case lacksToken:
		if !found.exists() {
			found.endpoints = Endpoints(c.Nodes)
		}
		err := c.issueTokens(ctx, r, inv, m.Replaces, found.endpoints)
		// Only a leader issues tokens, and the cluster may have none until this node has new certificates.
		if isNode && r.Replace == "" && !ms.current && isUnavailable(err) && ctx.Err() == nil {
			inv.AgentToken, inv.Node.JoinToken = "", ""
		} else if err != nil {
			return nil, err
		}
	case found.exists():
		ctx, cancel := context.WithTimeout(ctx, membersTimeout)
		defer cancel()
		if err := c.issueTokens(ctx, r, inv, m.Replaces, found.endpoints); err != nil && inv.AgentToken == "" {
			return nil, err
		} else if _, isMember := findMember(ms.members, r.Name); err != nil && isNode && ms.current && !isMember {
			return nil, err // the node could not join without a token
		} else if err != nil {
			inv.Unconfirmed = true
			r.Warn(fmt.Sprintf("cannot query the cluster (%s), so the agent's token is reused without checking it", cmp.Or(string(client.CodeOf(err)), err.Error())))
		}
	}
	if added || isNode && inv.Node.JoinToken != "" && m.MemberOf == ms.clusterID {
		c.Founding, m.MemberOf = nil, ""
		c.cancelReplacement(r.Name) // that was an earlier node of this name
	}
	if wasNode && node != before {
		m.MovedFrom = cmp.Or(m.MovedFrom, before.API())
	}
	if isNode {
		inv.Node.PeerCRL = string(c.peerCRL)
		m.PeerCerts = append(slices.DeleteFunc(m.PeerCerts, isExpired), inv.Node.PeerCert)
	}
	if m.Invited = inv.Issued; inv.AgentToken != "" {
		m.AgentToken, m.PendingToken = inv.AgentToken, ""
	}
	c.Nodes, c.Machines[r.Name] = nodes, m
	return inv, nil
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

// Answered reports whether a node of the cluster responded to the latest Invite.
func (c *Cluster) Answered() bool { return c.answered }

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
	nodes := withNode(c.Nodes, *r.Node)
	return nodes, checkNodes(nodes)
}

// issueTokens asks the cluster for the tokens that the machine lacks: a join token if it
// is to be a node and is not a member, and an agent token if it has no valid one.
func (c *Cluster) issueTokens(ctx context.Context, r InviteRequest, inv *Invitation, replaces string, endpoints []string) error {
	admin, err := r.Connect(endpoints)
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
			made, err := admin.MakeJoinToken(ctx, inv.Name, JoinTokenLifetime)
			if err != nil {
				return err
			}
			inv.Node.JoinToken, inv.Node.Founding = made.Token, nil
			if _, remains := findMember(status.Members, replaces); remains {
				inv.Node.Replaces = replaces
			}
		}
	}
	return c.ensureAgentToken(ctx, r, inv, admin, endpoints)
}

// ensureAgentToken gives the invitation a token that the cluster accepts. After an error, the
// invitation has no token that the cluster is known to reject.
func (c *Cluster) ensureAgentToken(ctx context.Context, r InviteRequest, inv *Invitation, admin *client.Client, endpoints []string) error {
	m := c.Machines[inv.Name]
	for _, inv.AgentToken = range []string{m.PendingToken, m.AgentToken} {
		if inv.AgentToken == "" {
			continue
		}
		if err := checkAgentToken(ctx, inv, endpoints); client.CodeOf(err) != wire.CodeUnauthenticated {
			return err
		}
	}
	inv.AgentToken = ""
	users, err := admin.Users(ctx)
	if err != nil {
		return err
	}
	// Another copy of the directory has invited the machine, whose agent must keep working.
	name, err := furtherTokenName(ctx, inv, admin, users)
	if err != nil {
		return err
	}
	var token string
	if name != "" {
		token, err = admin.IssueToken(ctx, usertoken.AgentName(inv.Name), name)
	} else if token, err = admin.IssueAgentToken(ctx, inv.Name); err == nil {
		c.warnAboutAgents(r, users)
	}
	if err == nil {
		inv.AgentToken = token
	} else if token != "" {
		m.PendingToken = token
		c.Machines[inv.Name] = m
	}
	return err
}

// maxFurtherTokens limits the tokens that an agent has besides its default one.
const maxFurtherTokens = 4

// furtherTokenName returns the name for another token of an agent that join has installed, and otherwise "".
// If all names are taken, it returns that of the oldest token.
func furtherTokenName(ctx context.Context, inv *Invitation, admin *client.Client, users []client.User) (string, error) {
	i := slices.IndexFunc(users, func(u client.User) bool { return u.Host == inv.Name })
	if i < 0 {
		return "", nil
	}
	host, err := admin.Provider(ctx, inv.Name)
	if client.CodeOf(err) == wire.CodeProviderNotFound {
		return "", nil
	} else if err != nil {
		return "", err
	}
	joined, err := new(hardware.Machine).Providers(inv.hostOptions())
	if err != nil || joined[0].UUID != host.UUID {
		return "", err
	}
	var oldest wire.UserToken
	for n := range maxFurtherTokens {
		name := fmt.Sprintf("invite-%d", n+1)
		at := slices.IndexFunc(users[i].Tokens, func(t wire.UserToken) bool { return t.Name == name })
		if at < 0 {
			return name, nil
		}
		if t := users[i].Tokens[at]; n == 0 || t.IssuedAt.Before(oldest.IssuedAt) {
			oldest = t
		}
	}
	return oldest.Name, nil
}

// warnAboutAgents warns about the agents that got their tokens in another way. users are the
// cluster's from before the invited machine got its new token.
func (c *Cluster) warnAboutAgents(r InviteRequest, users []client.User) {
	var hosts []string
	for i := range users {
		u := &users[i]
		if _, invited := c.Machines[u.Host]; !invited {
			hosts = append(hosts, u.Host)
		}
		for _, t := range u.Tokens {
			switch {
			case u.Host != r.Name:
			case t.Name == client.DefaultTokenName:
				r.Warn(fmt.Sprintf("this replaces the token of %s: an agent that has the old one stops working until its machine joins again", u.Name))
			default:
				r.Warn(fmt.Sprintf("the token %s of %s stays valid; to remove it: treenode user remove %[2]s --token-name %[1]s", t.Name, u.Name))
			}
		}
	}
	if other, found := confusable.Alike(r.Name, hosts); found {
		r.Warn(confusable.Describe("machine", r.Name, other))
	}
}

// checkAgentToken returns nil if the cluster at endpoints accepts the invitation's token.
func checkAgentToken(ctx context.Context, inv *Invitation, endpoints []string) error {
	l := inv.agentLogin()
	l.Endpoints = endpoints
	return checkLogin(ctx, l)
}

// checkLogin returns nil if the login's cluster accepts its token.
func checkLogin(ctx context.Context, l login.Login) error {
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
		APICert: string(server.Cert), APIKey: string(server.Key), QueueOrder: c.QueueOrder,
	}, nil
}
