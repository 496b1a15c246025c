package server

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/auth/clientcert"
	"github.com/treenode/treenode/transport/auth/statictoken"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/policy"
)

// get returns the status of the first node's response, or 0 if there is none.
func (c *secureCluster) get(t *testing.T, sender *http.Client, path, token string) int {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.servers[0].URL()+path, nil)
	check(t, err)
	r.Header.Set(auth.TokenHeader, token)
	resp, err := sender.Do(r)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body) // keeps the connection open
	return resp.StatusCode
}

func TestBothAPIsCheckStoredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rootToken, ok := usertoken.New(), expectCode(t, "")
		c := startWithUsers(t, 1, rootToken)
		root, sender := c.login(t, 0, rootToken), c.client(t)
		add := func(name, role string) string {
			token, err := root.AddUser(t.Context(), client.NewUser{Name: name, Project: "vision", Roles: []string{role}})
			ok(nil, err)
			return token
		}
		wantStatus := func(what, token string, want int) {
			t.Helper()
			for _, path := range []string{"/v1/users", "/v1/backup?consistency=stale", "/resource_providers", "/placement/v1/users"} {
				if got := c.get(t, sender, path, token); got != want {
					t.Errorf("GET %s with %s: got status %d, want %d", path, what, got, want)
				}
			}
			if got := c.get(t, sender, "/metrics", token); (got == 401) != (want == 401) {
				t.Errorf("GET /metrics with %s: got status %d, want 401: %t", what, got, want == 401)
			}
		}
		ann, bob := add("ann", "admin"), add("bob", "admin")
		wantStatus("no token", "", 401)
		wantStatus("a token of noauth2", "admin", 401)
		wantStatus("an unknown token", usertoken.New(), 401)
		wantStatus("a token's hash", usertoken.Prefix+usertoken.Hash(ann), 401)
		wantStatus("an administrator's token", ann, 200)
		ok(root.UpdateUser(t.Context(), "ann", "", []string{"user"}))
		wantStatus("a demoted user's token", ann, 403)
		wantStatus("another administrator's token", bob, 200)
		ok(root.RemoveUser(t.Context(), "bob", false))
		wantStatus("a removed user's token", bob, 401)

		tokens := &storedTokens{attempts: auth.NewAttempts(1e-6, 2), log: c.configs[0].Logger}
		tokens.node.Store(c.servers[0].node)
		r := httptest.NewRequest(http.MethodGet, "/v1/users", nil)
		for range 2 {
			r.Header.Set(auth.TokenHeader, usertoken.New())
			tokens.Authenticate(r)
		}
		if tokens.attempts.Begin(r) == nil {
			t.Error("after two guesses, a third is allowed; want both to count")
		}
		r.Header.Set(auth.TokenHeader, ann)
		want := auth.Identity{
			User: "ann", Project: "vision", Roles: []string{"user"}, Method: methodStoredToken, Attributes: storedUserAttributes, Token: usertoken.Sum(ann),
		}
		if got, err := tokens.Authenticate(r); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		tokens.next = auth.NoAuth{}
		r.Header.Set(auth.TokenHeader, "eva")
		if got, err := tokens.Authenticate(r); err != nil || got.User != "eva" {
			t.Errorf("another kind of token: got %+v, %v; want the next authenticator's user eva", got, err)
		}
	})
}

// A node follows its files by itself, and a client can't keep its rights by keeping its connection open.
func TestChangedFilesTakeRightsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		policyFile := put(t, filepath.Join(dir, "policy"), []byte(policy.ReadProviders+": 'role:r'"))
		rules, err := policy.Load(policy.Secure, policy.Files{File: policyFile})
		check(t, err)
		byCertificate, err := clientcert.Open(put(t, filepath.Join(dir, "certs"), []byte("- {common_name: ops, user: ops, project: p, roles: [r]}")), nil)
		check(t, err)
		c := simulateSecure(t, 1, func(c *Config) {
			c.Policy, c.Auth = rules, byCertificate
			c.StoredUsers = &StoredUsers{}
		})
		c.awaitReady(t)
		ops := c.client(t, loadPair(t, c.api.must(c.api.NewClient("ops", nil, time.Now().Add(time.Hour)))))
		clientCA, next := c.configs[0].TLS.ClientCA, newAuthority(t).pair.Cert
		for _, step := range []struct {
			name, path string
			content    []byte
			want       int
		}{
			{"another CA is added", clientCA, slices.Concat(next, c.api.pair.Cert), 200},
			{"the policy changes", policyFile, []byte(policy.ReadProviders + ": '!'"), 403},
			{"the client's CA is removed", clientCA, next, 0},
		} {
			put(t, step.path, step.content)
			time.Sleep(2 * filePollInterval)
			synctest.Wait()
			if got := c.get(t, ops, "/v1/providers", ""); got != step.want {
				t.Errorf("after %s: got status %d, want %d", step.name, got, step.want)
			}
		}
	})
}

// A revocation in the token file takes effect within a second. The node also follows its key file and its webhook file.
func TestNodeFollowsItsSecretFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entry := func(user string) (token, line string) {
			token = "tn_" + user + "_" + strings.Repeat("a", 26)
			sum := base64.RawStdEncoding.EncodeToString(argon2.IDKey([]byte(token), make([]byte, 9), 1, 8, 1, 16))
			return token, fmt.Sprintf("- {id: %s, hash: '$argon2id$v=19$m=8,t=1,p=1$AAAAAAAAAAAA$%s', user: %[1]s, project: p, roles: [admin]}\n", user, sum)
		}
		kept, keptLine := entry("nova")
		revoked, revokedLine := entry("olga")
		dir := t.TempDir()
		tokenFile, keyFile := put(t, filepath.Join(dir, "tokens"), []byte(keptLine+revokedLine)), filepath.Join(dir, "keys")
		writeKeys(t, keyFile, "k1")
		tokens, err := statictoken.Open(tokenFile, nil, nil)
		check(t, err)
		c := simulateSecure(t, 1, func(c *Config) {
			c.Auth, c.TokensReloader = tokens, tokens.Reloader()
			c.EncryptionKeyFile = keyFile
			c.WebhookFile, c.WebhookOptional = filepath.Join(dir, "webhook"), true
		})
		c.awaitReady(t)
		sender := c.client(t)
		wantStatus := func(token string, want int) {
			t.Helper()
			if got := c.get(t, sender, "/v1/providers", token); got != want {
				t.Errorf("%s: got status %d, want %d", token, got, want)
			}
		}
		wantStatus(revoked, http.StatusOK)
		put(t, tokenFile, []byte(keptLine))
		time.Sleep(time.Second - time.Millisecond) // after a second, a request would read the file itself
		synctest.Wait()
		wantStatus(revoked, http.StatusUnauthorized)
		wantStatus(kept, http.StatusOK)

		writeKeys(t, keyFile, "k2") // lacks the key that the data needs
		put(t, c.configs[0].WebhookFile, []byte("not an address"))
		time.Sleep(2 * keyPollInterval)
		synctest.Wait()
		var rejected []string
		for _, problem := range c.servers[0].files.problems() {
			rejected = append(rejected, problem.Config)
		}
		if want := []string{"encryption-keys", "webhook"}; !slices.Equal(rejected, want) {
			t.Errorf("got the rejected files %q, want %q", rejected, want)
		}
	})
}

func TestNodeChecksWhatOtherNodesAskFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got cluster.Config
		startWithUsers(t, 1, usertoken.New(), func(c *Config) {
			c.RequireJoinToken = true
			c.Simulated.Adjust = func(node *cluster.Config) { got = *node }
		})
		if !got.RequireJoinToken {
			t.Error("the node admits members without a join token, want it to require one")
		}
		reader := cluster.Origin{User: "ann", Project: "p", Roles: []string{"reader"}, Action: policy.Transact}
		if got.Authorize == nil || got.Authorize(reader, fsm.Command{}) == nil {
			t.Error("the node accepts a reader's forwarded change, want it to apply its policy")
		}
	})
}

// callerName responds with the caller's authenticated name.
type callerName struct{}

func (callerName) HandlePeer(ctx context.Context, _ peer.Verb, _ []byte) ([]byte, error) {
	name, _ := peer.Name(ctx)
	return []byte(name), nil
}

// The peer port knows its callers by their certificates, and a revocation ends their open connections.
func TestPeerPortFollowsRevocations(t *testing.T) {
	ca, dir := newAuthority(t), t.TempDir()
	caFile, crl := put(t, filepath.Join(dir, "ca"), ca.pair.Cert), put(t, filepath.Join(dir, "crl"), ca.revocationList())
	var ports []peer.Network
	var files []*reloadedFiles
	var leaves []*x509.Certificate
	for i := range 3 {
		id := fmt.Sprint("n", i)
		pair := ca.must(ca.NewPeer(id, time.Now().Add(time.Hour)))
		path := put(t, filepath.Join(dir, id), slices.Concat(pair.Cert, pair.Key))
		c := Config{NodeID: id, PeerListen: "127.0.0.1:0", Policy: policy.Default(), PeerTLS: certs.PeerFiles{CA: caFile, Cert: path, Key: path, CRL: crl}}
		_, peerCerts, err := loadCerts(c)
		check(t, err)
		port, err := newPeerPort(c, peerCerts).listen()
		check(t, err)
		defer port.Close()
		port.Serve(callerName{})
		ports = append(ports, port)
		files = append(files, newReloadedFiles(c, nil, peerCerts, nil))
		leaves = append(leaves, loadPair(t, pair).Leaf)
	}
	wantCallers := func(want ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		for i, caller := range ports[1:] {
			if got, err := caller.Call(ctx, ports[0].Addr(), peer.VerbHello, nil); string(got) != want[i] {
				t.Errorf("a call by n%d: got the name %q and the error %v, want %q", i+1, got, err, want[i])
			}
		}
	}
	wantCallers("n1", "n2")
	put(t, crl, ca.revocationList(leaves[2]))
	(&Server{files: files[0]}).Reload()
	wantCallers("n1", "")
}
