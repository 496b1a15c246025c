package setup

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// agentAuth accepts stored tokens, and the token "admin".
type agentAuth struct{ node *storetest.Node }

func (a agentAuth) Authenticate(r *http.Request) (auth.Identity, error) {
	if u, ok := a.node.View().Tree.UserByToken(usertoken.Sum(auth.Token(r))); ok {
		return auth.Identity{User: u.Name, Roles: u.Roles}, nil
	}
	if auth.Token(r) == "admin" {
		return *auth.Admin(), nil
	}
	return auth.Identity{}, auth.Unauthenticated("no such token", "")
}

func TestOldCopyRenewsAnUnknownNodeWithoutALeader(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(wire.HeaderCluster, "this")
	}))
	c := newTestCluster(t, Node{"a", "127.0.0.1", server.Listener.Addr().(*net.TCPAddr).Port})
	secrets := mustInvite(t, c, "a").Node
	cert, err := tls.X509KeyPair([]byte(secrets.APICert), []byte(secrets.APIKey))
	if err != nil {
		t.Fatal(err)
	}
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	server.StartTLS()
	defer server.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	admin, err := c.AdminLogin().NewClient()
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	_, unavailable := admin.Users(ended)
	r := InviteRequest{Name: "b", Node: &Node{"b", "127.0.0.2", 8778}, Warn: func(string) {}, waited: true}
	r.Connect = func([]string) (*client.Client, error) { return nil, unavailable }
	if inv, err := c.Invite(t.Context(), r); err != nil || inv.AgentToken != "" || inv.Founds() || inv.check() != nil {
		t.Errorf("got %v, want an invitation with certificates alone", err)
	}
}

func TestInviteLosesNoTokenAndWarns(t *testing.T) {
	node := storetest.New()
	handler := api.New(node, api.Config{Auth: agentAuth{node}, OtherUsers: func(string) string { return "" }})
	var giveUp atomic.Pointer[context.CancelFunc] // if set, the response to the next new user is lost
	var beforeWrite atomic.Pointer[func()]        // if set, it is called before the next write
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/cluster" { // the test node's member has an address at which it does not listen
			w.Header().Set("Content-Type", "application/json")
			w.Write([]byte("{}"))
			return
		}
		if r.Method != http.MethodGet {
			if f := beforeWrite.Swap(nil); f != nil {
				(*f)()
			}
		}
		if cancel := giveUp.Load(); cancel != nil && r.Method == http.MethodPost {
			defer (*cancel)()
			clienttest.LostAnswer(handler, w, r)
		}
		handler.ServeHTTP(w, r)
	}))
	c := newTestCluster(t, Node{"gpu-1", "127.0.0.1", server.Listener.Addr().(*net.TCPAddr).Port})
	secrets := mustInvite(t, c, "gpu-1").Node
	cert, err := tls.X509KeyPair([]byte(secrets.APICert), []byte(secrets.APIKey))
	if err != nil {
		t.Fatal(err)
	}
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	server.StartTLS()
	defer server.Close()
	connect := func([]string) (*client.Client, error) { return c.AdminLogin().NewClient(client.WithToken("admin")) }
	var warnings string
	invite := func(ctx context.Context, name string) (*Invitation, error) {
		warnings = ""
		return c.Invite(ctx, InviteRequest{Name: name, Connect: connect, Warn: func(text string) { warnings += text + "\n" }})
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	giveUp.Store(&cancel)
	_, err = invite(ctx, "gpu-2")
	giveUp.Store(nil)
	pending := c.Machines["gpu-2"].PendingToken
	if !client.IsUnknown(err) || pending == "" {
		t.Fatalf("got %v and the pending token %q, want an unknown outcome and a token", err, pending)
	}
	if inv, err := invite(t.Context(), "gpu-2"); err != nil || inv.AgentToken != pending || warnings != "" {
		t.Errorf("the repetition: got %v and the warnings %q, want the pending token and none", err, warnings)
	}

	admin, err := connect(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	if _, err := admin.IssueAgentToken(t.Context(), "by-hand"); err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{{"GPU-1", `looks like "gpu-1"`}, {"By-Hand", `looks like "by-hand"`}, {"by-hand", "replaces the token of agent:by-hand"}} {
		if _, err := invite(t.Context(), step[0]); err != nil || !strings.Contains(warnings, step[1]) {
			t.Errorf("%s: got %v and the warnings %q, want %q", step[0], err, warnings, step[1])
		}
	}

	inviteFirst := func() {
		if _, err := admin.IssueAgentToken(t.Context(), "gpu-3"); err != nil {
			t.Error(err)
		}
	}
	beforeWrite.Store(&inviteFirst)
	if _, err := invite(t.Context(), "gpu-3"); client.CodeOf(err) != wire.CodeUserExists {
		t.Errorf("the second of two simultaneous invitations: got %v, want %s", err, wire.CodeUserExists)
	}
}
