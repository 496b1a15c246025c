package setup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// inviteTokenPrefix starts the name of a token that an invitation adds to an existing agent.
const inviteTokenPrefix = "invite-"

// issueTokens asks the cluster for the tokens that the machine lacks: a join token if it
// is to be a node and is not a member, and an agent token if it has no valid one.
func (d *draft) issueTokens(ctx context.Context) error {
	inv, replaces := d.inv, d.machine.Replaces
	admin, err := d.request.Connect(d.endpoints)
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
			inv.Node.JoinToken = made.Token
			if _, remains := findMember(status.Members, replaces); remains {
				inv.Node.Replaces = replaces
			}
		}
	}
	return d.cluster.ensureAgentToken(ctx, d.request, inv, admin, d.endpoints)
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
	token, err := issueAgentToken(ctx, admin, users, usertoken.AgentName(inv.Name), cmp.Or(name, client.DefaultTokenName))
	if err == nil && name == "" {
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

// issueAgentToken replaces an agent's token only if users lists it. Otherwise the name may just have been
// taken by another invitation.
func issueAgentToken(ctx context.Context, admin *client.Client, users []client.User, agent, name string) (token string, err error) {
	i := slices.IndexFunc(users, func(u client.User) bool { return u.Name == agent })
	switch {
	case i < 0:
		token, err = admin.AddUser(ctx, client.NewUser{Name: agent, Roles: []string{"agent"}, TokenName: name})
	case slices.ContainsFunc(users[i].Tokens, func(t wire.UserToken) bool { return t.Name == name }):
		token, err = admin.IssueToken(ctx, agent, name)
	default:
		token, err = admin.IssueToken(usertoken.WithOnlyNew(ctx), agent, name)
	}
	if client.CodeOf(err) == wire.CodeUserExists {
		return "", fmt.Errorf("%w; if somebody has invited the machine at the same time, use their invitation or run the command again", err)
	}
	return token, err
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
	if joined, err := hasJoined(ctx, admin, inv.CA, inv.Name); !joined {
		return "", err
	}
	var oldest wire.UserToken
	for n := range maxFurtherTokens {
		name := fmt.Sprintf("%s%d", inviteTokenPrefix, n+1)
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
	if other, found := confusable.FindSimilar(r.Name, hosts); found {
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
