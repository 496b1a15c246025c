package setup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// RestoreLoginFile holds an administrator's login to a restored cluster, until the user has logged in with
// it. It replaces no other login, because the old cluster may turn out not to be lost.
const RestoreLoginFile = "restore.login"

// Archive is the content of a backup.
type Archive struct {
	archive.Header
	View *fsm.View
}

// restore lets the node start a new cluster from the request's archive. The CA directory and the archive
// may be of any age, so the archive may lack the tokens of the node's agent and of the administrator. They
// then get new ones: a token that only the CA directory has may have been replaced.
func (d *draft) restore() error {
	c, r, inv := d.cluster, d.request, d.inv
	switch {
	case d.facts.answered:
		return fmt.Errorf("restore: the cluster still responds at %s, and a lab must not have two. Stop all its nodes first. "+
			"If one of them has its data, see \"Most nodes are lost for good\" in docs/operating/backup.md", strings.Join(d.endpoints, ","))
	case !d.facts.isNode:
		return fmt.Errorf("restore: %s does not list %s as a node: add --node with its address", clusterFile, r.Name)
	}
	first, _ := c.readAdminLogin() // a second administrator's copy has none
	logins := []login.Login{r.Login, first}
	users := archivedUsers{r.Archive.View.Tree, r.Archive.View.LogTime()}
	if r.NewCA {
		if err := users.revokeInvitations(); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
		if err := users.adoptHosts(c.CA()); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
	} else if len(c.archivedHosts(r.Archive)) == 0 && !users.hasAnyToken(logins) {
		return fmt.Errorf("restore: the archive is of another cluster: none of its machines was invited with the CA in %s. "+
			"If it is this lab's, and its CA directory is lost, add --new-ca (see \"If the CA directory is lost\" in docs/operating/backup.md)", c.dir)
	}
	admin, err := users.admitAdministrator(logins)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	inv.AgentToken, err = users.admit(founding.Agent(r.Name, ""), inv.AgentToken)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if warning := ClockWarning(r.Archive.View, r.Archive.Time, time.Now()); warning != "" {
		r.Warn(warning)
	}
	view := *r.Archive.View
	view.Tree = users.state
	inv.Archive = &Archive{r.Archive.Header, &view}
	inv.Archive.Revision = view.Tree.Revision()
	inv.Restores = true
	inv.Unconfirmed = false
	inv.Nodes = slices.DeleteFunc(inv.Nodes, func(n Node) bool { return n.Name != r.Name && c.hasSuccessor(n.Name) })

	// The restored cluster lists none of the other nodes, but has not removed them.
	for _, n := range d.nodes {
		m := c.Machines[n.Name]
		m.MemberOf = beforeRestore
		c.Machines[n.Name] = m
	}
	d.machine.MemberOf = beforeRestore
	c.Founding = nil
	c.restoreLogin = login.Login{Endpoints: Endpoints(inv.Nodes), CA: c.CA(), User: admin.User, Token: admin.Token}
	return nil
}

// hasSuccessor reports whether another node was invited to replace the named one.
func (c *Cluster) hasSuccessor(name string) bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return c.Machines[n.Name].Replaces == name })
}

// archivedHosts returns the sorted names of the archive's machines that have joined with an invitation of this CA.
func (c *Cluster) archivedHosts(a *Archive) (hosts []string) {
	for u := range a.View.Tree.Users() {
		if CheckName(u.Host()) != nil {
			continue
		}
		provider, published := a.View.Tree.Find(tree.ByName(u.Host()))
		want, err := joinedUUID(c.CA(), u.Host())
		if err != nil || !published {
			continue
		}
		if provider.UUID().String() == want || slices.Contains(provider.Devices(), hostMark(want)) {
			hosts = append(hosts, u.Host())
		}
	}
	return hosts
}

// MachinesToRestore returns the other machines of a lab that inv restores, nodes first. They are those of
// the record and of the archive, either of which may be the newer.
func (c *Cluster) MachinesToRestore(inv *Invitation) []string {
	hosts := slices.Concat(c.invitedHosts(), c.archivedHosts(inv.Archive))
	slices.Sort(hosts)
	return slices.DeleteFunc(c.withNodesFirst(hosts), func(name string) bool { return name == inv.Name || c.hasSuccessor(name) })
}

// archivedUsers changes the stored users, and the hosts of agents, in a state that no cluster runs.
type archivedUsers struct {
	state *tree.State
	at    tree.Time
}

func (a *archivedUsers) hasAnyToken(logins []login.Login) bool {
	return slices.ContainsFunc(logins, func(l login.Login) bool {
		_, found := a.state.UserByToken(usertoken.Sum(l.Token))
		return found
	})
}

// revokeInvitations removes the agents' tokens that invitations may have brought, because the lost CA directory contains
// those tokens. It includes the machines that have never joined.
func (a *archivedUsers) revokeInvitations() error {
	for u := range a.state.Users() {
		for _, token := range u.Tokens {
			isOfInvitation := token.Name == wire.DefaultTokenName || strings.HasPrefix(token.Name, inviteTokenPrefix)
			if u.Host() == "" || !isOfInvitation {
				continue
			}
			remove := tree.SetUserToken{User: u.Name, Token: token.Name}
			next, _, err := a.state.Apply(a.at, tree.Txn{Ops: []tree.Op{remove}}, nil)
			if err != nil {
				return fmt.Errorf("cannot remove the token %s of %s: %w", token.Name, u.Name, err)
			}
			a.state = next
		}
	}
	return nil
}

// adoptHosts gives the agents' hosts the identities that invitations of ca will bring, as "treenode agent --adopt"
// would. The hosts keep their UUIDs and claims.
func (a *archivedUsers) adoptHosts(ca string) error {
	for u := range a.state.Users() {
		host, published := a.state.Find(tree.ByName(u.Host()))
		if CheckName(u.Host()) != nil || !published {
			continue
		}
		id, err := joinedUUID(ca, u.Host())
		if err != nil {
			return err
		}
		devices := slices.DeleteFunc(host.Devices(), func(d tree.Device) bool { return strings.HasPrefix(d.Identifier, hostMark("").Identifier) })
		if len(devices) == len(host.Devices()) { // no agent has published this host
			continue
		}
		op := tree.ChangeResources{Mode: tree.Set, Provider: tree.ByUUID(host.UUID()), Devices: append(devices, hostMark(id))}
		a.state, _, err = a.state.Apply(a.at, tree.Txn{Ops: []tree.Op{op}}, nil)
		if err != nil {
			return fmt.Errorf("cannot take over the host %s: %w", u.Host(), err)
		}
	}
	return nil
}

func isAdmin(u *tree.User) bool {
	return slices.ContainsFunc(u.Roles, func(role string) bool { return strings.EqualFold(role, "admin") })
}

// TokenName identifies one of a user's tokens.
type TokenName struct{ User, Token string }

// KeptAdminTokens returns the administrators' tokens in a that are still valid in the cluster that inv restores.
func (a *Archive) KeptAdminTokens(inv *Invitation) (kept []TokenName) {
	for u := range a.View.Tree.Users() {
		for _, token := range u.Tokens {
			if _, valid := inv.Archive.View.Tree.UserByToken(token.Hash); valid && isAdmin(&u) {
				kept = append(kept, TokenName{u.Name, token.Name})
			}
		}
	}
	return kept
}

// admitAdministrator returns a user and a token that the state accepts as an administrator's. It prefers
// one of the logins, then a new token for the user of one, and otherwise adds a user.
func (a *archivedUsers) admitAdministrator(logins []login.Login) (admin login.Login, err error) {
	for _, l := range logins {
		if u, found := a.state.UserByToken(usertoken.Sum(l.Token)); found && isAdmin(u) {
			return login.Login{User: u.Name, Token: l.Token}, nil
		}
	}
	admin.User = "restore-" + strings.ToLower(rand.Text()[:8])
	for _, l := range logins {
		if u, found := a.state.FindUser(l.User); found && isAdmin(u) {
			admin.User = u.Name
			break
		}
	}
	admin.Token, err = a.admit(founding.Admin(admin.User, ""), "")
	return admin, err
}

// admit returns token if it is the user's. Otherwise it returns a new one, which replaces the user's default
// token. A missing user is added.
func (a *archivedUsers) admit(user founding.Credential, token string) (string, error) {
	if u, found := a.state.UserByToken(usertoken.Sum(token)); found && u.Name == user.Name {
		return token, nil
	}
	token = usertoken.New()
	var op tree.Op = tree.SetUserToken{User: user.Name, Token: wire.DefaultTokenName, Hash: usertoken.Sum(token)}
	if _, found := a.state.FindUser(user.Name); !found {
		op = tree.AddUser{Name: user.Name, Project: user.Project, Roles: user.Roles, Token: wire.DefaultTokenName, Hash: usertoken.Sum(token)}
	}
	next, _, err := a.state.Apply(a.at, tree.Txn{Ops: []tree.Op{op}}, nil)
	if err != nil {
		return "", fmt.Errorf("cannot give %s a token: %w", user.Name, err)
	}
	a.state = next
	return token, nil
}

// RemoveRestoreLogin deletes the RestoreLoginFile once the user's own login has its token.
func (c *Cluster) RemoveRestoreLogin(own login.Login) error {
	l, err := c.readLogin(RestoreLoginFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !c.confirmed || l.Token != own.Token {
		return err
	}
	return os.Remove(filepath.Join(c.dir, RestoreLoginFile))
}
