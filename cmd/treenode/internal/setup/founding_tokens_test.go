package setup

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

const oneDay = 24 * time.Hour

// inviteLate invites a node with founding tokens that have expired.
func inviteLate(t *testing.T, c *Cluster, name string, own login.Login) *Invitation {
	t.Helper()
	c.FoundingRenewed = time.Now().Add(-365 * oneDay)
	inv, err := c.Invite(t.Context(), InviteRequest{Name: name, Connect: clusterDown, Login: own})
	if err != nil || !inv.Founds() {
		t.Fatalf("got the error %v or an invitation that founds nothing, want one that founds", err)
	}
	return inv
}

// serveNode makes n respond as a member of a cluster that accepts one token.
func serveNode(t *testing.T, c *Cluster, n Node, token string) {
	secrets, err := c.nodeSecrets(n)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair([]byte(secrets.APICert), []byte(secrets.APIKey))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", n.API())
	if err != nil {
		t.Fatal(err)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderCluster, "this")
		w.Header().Set("Content-Type", "application/json")
		if auth.Token(r) != token {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error":{"kind":%q,"code":%q,"message":"no"}}`, wire.Rejected, wire.CodeUnauthenticated)
			return
		}
		fmt.Fprint(w, "{}")
	})
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}, TLS: &tls.Config{Certificates: []tls.Certificate{pair}}}
	server.StartTLS()
	t.Cleanup(server.Close)
}

// A lab of an earlier version renews a certificate while its cluster is down.
func TestRecordOfAnEarlierVersionKeepsItsTokens(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, Node{"a", "10.0.0.1", 8778})
	c.FoundingExpires = false
	if c.foundingExpired(time.Now().Add(365 * oneDay)) {
		t.Error("the founding tokens have expired, want them to stay")
	}
}

func TestFoundingExpiry(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		age              time.Duration
		invited          []string
		waiting, expired bool
	}{
		"just made":                          {age: time.Hour},
		"copied after init":                  {age: 2 * oneDay, expired: true},
		"copied after the invitations":       {age: 2 * oneDay, invited: []string{"a", "b"}, expired: true},
		"a founder is waiting":               {age: 2 * oneDay, invited: []string{"a", "b"}, waiting: true},
		"a waiting founder is switched off":  {age: 2 * oneDay, invited: []string{"a"}},
		"copied during the set-up, long ago": {age: 31 * oneDay, invited: []string{"a"}, waiting: true, expired: true},
		"made while the clock was ahead":     {age: -2 * oneDay, expired: true},
	} {
		c := newTestCluster(t, Node{"a", "10.0.0.1", 8778}, Node{"b", "10.0.0.2", 8778})
		for _, name := range test.invited {
			mustInvite(t, c, name)
		}
		c.found.waiting = test.waiting
		if got := c.foundingExpired(time.Now().Add(test.age)); got != test.expired {
			t.Errorf("%s: got expired: %v, want %v", name, got, test.expired)
		}
	}
}

func TestLateFoundingGetsNewTokens(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	a := freeNode(t, "a")
	c := newSavedCluster(t, a, Node{"b", "127.0.0.2", a.Port})
	ofInit, dir := c.Founding, t.TempDir()
	// The node a has been waiting with the tokens of init.
	in := &Installation{Layout: layoutBelow(dir)}
	err := join(t, mustInvite(t, c, "a"), dir)
	if err == nil {
		_, err = datadir.Open(in.Data, "a")
	}
	if err != nil {
		t.Fatal(err)
	}
	b := inviteLate(t, c, "b", c.AdminLogin())
	again, err := c.Invite(t.Context(), InviteRequest{Name: "a", Connect: clusterDown, Login: c.AdminLogin()})
	if err == nil {
		err = join(t, again, dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	admin, _ := c.RenewedLogin()
	installed, _ := os.ReadFile(in.agentFile("token"))
	want := founding.Marshal([]founding.Credential{
		founding.Admin("ops", admin.Token), founding.Agent("a", strings.TrimSpace(string(installed))), founding.Agent("b", b.AgentToken),
	})
	ofA, _ := os.ReadFile(in.nodeFile(foundingFile))
	for name, got := range map[string][]byte{"a": ofA, "b": founding.Marshal(b.Node.Founding)} {
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the founding file\n%s\nwant\n%s", name, got, want)
		}
	}
	for _, old := range ofInit {
		if strings.Contains(string(want), old.TokenHash) {
			t.Errorf("got the first token of %s, want a new one", old.Name)
		}
	}
}

// The record goes to a second administrator, and earlier versions drop its unknown fields.
func TestLateFoundingKeepsItsTokenOnlyInTheAdminLogin(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		c := newSavedCluster(t, freeNode(t, "a"))
		ofInit := c.AdminLogin()
		inv := inviteLate(t, c, "a", ofInit)
		if interrupted {
			err := c.writeAdminLogin(ofInit)
			if err == nil {
				inv, err = c.Invite(t.Context(), InviteRequest{Name: "a", Connect: clusterDown, Login: ofInit})
			}
			if err != nil || !inv.Founds() {
				t.Fatalf("got the error %v or an invitation that founds nothing, want one that founds", err)
			}
		}
		first, err := c.readAdminLogin()
		if got, want := usertoken.Hash(first.Token), inv.Node.Founding[0].TokenHash; err != nil || got != want {
			t.Errorf("interrupted: %v: got %v and the hash %s in %s, want %s", interrupted, err, got, AdminLoginFile, want)
		}
		if record := string(c.record()); strings.Contains(record, first.Token) || strings.Contains(record, ofInit.Token) {
			t.Errorf("interrupted: %v: got an administrator's token in %s, want none", interrupted, clusterFile)
		}
	}
}

func TestLoginsGetTheTokenThatTheClusterHas(t *testing.T) {
	for generation := range 3 {
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		a := freeNode(t, "a")
		c := newSavedCluster(t, a)
		own := c.AdminLogin()
		tokens := []string{own.Token}
		for range 2 {
			inviteLate(t, c, "a", own)
			own, _ = c.RenewedLogin()
			tokens = append(tokens, own.Token)
		}
		if err := own.Save(); err != nil {
			t.Fatal(err)
		}
		serveNode(t, c, a, tokens[generation])
		if _, err := c.Survey(t.Context(), InviteRequest{Login: own, Connect: clusterDown, Warn: func(string) {}}); err != nil {
			t.Fatal(err)
		}
		first, _ := c.readAdminLogin()
		own, _ = login.Load()
		got := []int{slices.Index(tokens, first.Token), slices.Index(tokens, own.Token)}
		if want := []int{generation, generation}; !slices.Equal(got, want) {
			t.Errorf("got the tokens number %v in the logins, want %v", got, want)
		}
		if former := c.formerLogins(); c.Founding != nil || former != nil {
			t.Errorf("got %d founding credentials and %d former logins, want none", len(c.Founding), len(former))
		}
	}
}

func TestReinstalledNodeKeepsTheTokenOfAClusterThatInviteCannotReach(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	b := freeNode(t, "b")
	c := newSavedCluster(t, Node{"a", "127.0.0.2", b.Port}, b)
	want := c.Machines["a"].AgentToken
	inviteLate(t, c, "a", login.Login{})
	in := &Installation{Layout: layoutBelow(t.TempDir()), Invitation: inviteLate(t, c, "a", login.Login{}), Report: t.Logf}
	serveNode(t, c, b, want)
	err := in.fitToCluster(t.Context())
	if err == nil {
		err = in.keepAgentToken(t.Context())
	}
	if got := in.Invitation.AgentToken; err != nil || got != want {
		t.Errorf("got %v and the token with the hash %s, want %s", err, usertoken.Hash(got), usertoken.Hash(want))
	}
}
