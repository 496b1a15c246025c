package setup

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/api"
)

// runningCluster is the record of a cluster whose only member, the node a, responds.
type runningCluster struct {
	*Cluster
	node  *storetest.Node
	admin *client.Client
}

func newRunningCluster(t *testing.T) runningCluster {
	t.Helper()
	node := storetest.New()
	server := httptest.NewUnstartedServer(api.New(node, api.Config{Auth: agentAuth{node}, OtherUsers: func(string) string { return "" }}))
	c := runningCluster{Cluster: newTestCluster(t, Node{"a", "127.0.0.1", server.Listener.Addr().(*net.TCPAddr).Port}), node: node}
	secrets := mustInvite(t, c.Cluster, "a").Node
	cert, err := tls.X509KeyPair([]byte(secrets.APICert), []byte(secrets.APIKey))
	mustSucceed(t, err)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	server.StartTLS()
	t.Cleanup(server.Close)
	node.Describe = []cluster.Member{{RaftID: "a@1", NodeID: "a", Peer: c.Nodes[0].Peer(), API: server.URL, Voter: true, Healthy: true, Leader: true}}
	c.admin, err = c.connect(Endpoints(c.Nodes))
	mustSucceed(t, err)
	t.Cleanup(c.admin.Close)
	return c
}

func (c runningCluster) connect(endpoints []string) (*client.Client, error) {
	return login.Login{Endpoints: endpoints, CA: c.CA(), Token: "admin"}.NewClient()
}

func (c runningCluster) invite(t *testing.T, r InviteRequest) *Invitation {
	t.Helper()
	r.Connect, r.Warn = c.connect, func(string) {}
	inv, err := c.Invite(t.Context(), r)
	mustSucceed(t, err)
	return inv
}

// ownerOf returns the name and the roles of a token's user, or "" if the cluster rejects the token.
func (c runningCluster) ownerOf(token string) string {
	if u, ok := c.node.View().Tree.UserByToken(usertoken.Sum(token)); ok {
		return fmt.Sprint(u.Name, " ", u.Roles)
	}
	return ""
}

// Each machine gets an agent's rights for itself. Only a node that is not a member gets a join token, which is for it alone.
func TestInvitationGetsOnlyTheTokensThatItsMachineNeeds(t *testing.T) {
	c := newRunningCluster(t)
	newNode := freeNode(t, "b")
	for _, r := range []InviteRequest{{Name: "a"}, {Name: "agent-only"}, {Name: "b", Node: &newNode}} {
		inv := c.invite(t, r)
		if got, want := c.ownerOf(inv.AgentToken), "agent:"+r.Name+" [agent]"; got != want {
			t.Errorf("%s: got a token of %q, want one of %q", r.Name, got, want)
		}
		if got, want := inv.Node != nil, r.Name != "agent-only"; got != want {
			t.Errorf("%s: got a node's certificates: %t, want %t", r.Name, got, want)
		}
		if got, want := inv.Node != nil && inv.Node.JoinToken != "", r.Name == "b"; got != want {
			t.Errorf("%s: got a join token: %t, want %t", r.Name, got, want)
		}
	}
	list, err := c.admin.JoinTokens(t.Context())
	mustSucceed(t, err)
	if got := list.Tokens; len(got) != 1 || got[0].Node != "b" || got[0].Expires.Sub(got[0].Made) != 24*time.Hour {
		t.Errorf("got the join tokens %+v, want one that admits only b, for a day", got)
	}
}

// An invitation from another copy of the CA directory replaces the token of a machine only until that has joined.
func TestFurtherInvitationsSpareARunningAgent(t *testing.T) {
	c := newRunningCluster(t)
	inviteFromACopy := func() string {
		delete(c.Machines, "b")
		return c.invite(t, InviteRequest{Name: "b"}).AgentToken
	}
	tokens := []string{inviteFromACopy(), inviteFromACopy()}
	id, err := joinedUUID(c.CA(), "b")
	mustSucceed(t, err)
	_, err = c.admin.CreateProvider(t.Context(), client.CreateProvider{Name: "b", UUID: id})
	mustSucceed(t, err)
	for range maxFurtherTokens + 3 {
		tokens = append(tokens, inviteFromACopy())
	}
	var valid []bool
	for _, token := range tokens {
		valid = append(valid, c.ownerOf(token) != "")
	}
	// Each of the last three invitations replaces the oldest further token, and not the token with which the machine has joined.
	if want := []bool{false, true, false, false, false, true, true, true, true}; !slices.Equal(valid, want) {
		t.Errorf("got the validities %v, want %v", valid, want)
	}
	if got, want := c.invite(t, InviteRequest{Name: "b"}).AgentToken, tokens[len(tokens)-1]; got != want {
		t.Errorf("a renewal: got the token %q, want the recorded one, %q", got, want)
	}
	_, err = c.admin.RemoveUser(t.Context(), "agent:b", false)
	mustSucceed(t, err)
	if token := c.invite(t, InviteRequest{Name: "b"}).AgentToken; slices.Contains(tokens, token) || c.ownerOf(token) == "" {
		t.Errorf("after a revocation: got the token %q, want a new one that works", token)
	}
}

func TestAdminLoginTakesOnlyItsUsersWorkingToken(t *testing.T) {
	c := newRunningCluster(t)
	mustSucceed(t, c.Create(filepath.Join(t.TempDir(), "ca")))
	c.invite(t, InviteRequest{Name: "a"})
	working, err := c.admin.AddUser(t.Context(), client.NewUser{Name: "ops", Roles: []string{"admin"}})
	mustSucceed(t, err)
	const replaced = "replaced"
	for name, test := range map[string]struct {
		kept string
		own  login.Login
		want string
	}{
		"a replaced token":     {replaced, login.Login{CA: c.CA(), User: "ops", Token: working}, working},
		"a working token":      {"admin", login.Login{CA: c.CA(), User: "ops", Token: working}, "admin"},
		"both are rejected":    {replaced, login.Login{CA: c.CA(), User: "ops", Token: "unknown"}, replaced},
		"another user's login": {replaced, login.Login{CA: c.CA(), User: "ann", Token: working}, replaced},
		"a login with more CAs": {
			replaced, login.Login{CA: c.CA() + string(c.peerCA.Cert), User: "ops", Token: working}, replaced,
		},
	} {
		kept := c.AdminLogin()
		kept.Token = test.kept
		mustSucceed(t, c.writeAdminLogin(kept))
		mustSucceed(t, c.UpdateAdminLogin(t.Context(), test.own))
		if got, err := c.readAdminLogin(); err != nil || got.Token != test.want {
			t.Errorf("%s: got the token %q and the error %v, want %q", name, got.Token, err, test.want)
		}
	}
}

func TestReplaceAdminLoginSparesAnotherToken(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	dir, err := DefaultDir()
	mustSucceed(t, err)
	mustSucceed(t, os.MkdirAll(dir, 0o700))
	c := &Cluster{dir: dir}
	mustSucceed(t, c.writeAdminLogin(login.Login{Endpoints: []string{"a:8778"}, Token: "first"}))
	for _, step := range []struct{ old, want string }{{"another", "first"}, {"first", "next"}} {
		mustSucceed(t, ReplaceAdminLogin(step.old, login.Login{Endpoints: []string{"a:8778"}, Token: "next"}))
		if got, err := c.readAdminLogin(); err != nil || got.Token != step.want {
			t.Errorf("after replacing %q: got the token %q and the error %v, want %q", step.old, got.Token, err, step.want)
		}
	}
}
