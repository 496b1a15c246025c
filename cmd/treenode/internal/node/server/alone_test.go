package server

import (
	"bytes"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// restartAlone stops all nodes, and starts the first one again.
func (c *secureCluster) restartAlone(t *testing.T) {
	t.Helper()
	for _, s := range c.servers {
		if err := s.Shutdown(t.Context()); err != nil {
			t.Log(err) // leadership cannot be transferred without a majority
		}
	}
	c.servers[0] = startServer(t, c.configs[0])
}

// A node that starts without a majority has applied only its snapshot. Diagnosis and stale backups
// must follow its log, both in what they show and in whom they admit.
func TestNodeAlone(t *testing.T) {
	synctest.Test(t, testNodeAlone)
}

func testNodeAlone(t *testing.T) {
	rootToken := usertoken.New()
	c, ok := startWithUsers(t, 3, rootToken), expectCode(t, "")
	root, ctx := c.login(t, 0, rootToken), client.WithEndpoint(t.Context(), c.servers[0].URL())
	add := func(name, role string) string {
		token, err := root.AddUser(ctx, client.NewUser{Name: name, Project: map[string]string{"user": "vision"}[role], Roles: []string{role}})
		ok(nil, err)
		return token
	}
	replaced, removed := add("olga", "admin"), add("eve", "admin")
	ok(root.Users(ctx)) // the node has applied everything
	ok(nil, c.servers[0].Node().Snapshot())
	current, err := root.IssueToken(ctx, "olga", "")
	ok(nil, err)
	ok(root.RemoveUser(ctx, "eve", false))
	ordinary := add("ann", "user")
	ok(root.Populate(ctx, wire.PopulateProvider{Name: "after-the-snapshot"}))
	ok(root.Users(ctx))
	c.restartAlone(t)

	olga := c.login(t, 0, current)
	status, err := olga.Members(t.Context())
	ok(nil, err)
	var missing []string
	for _, m := range status.Members {
		if !m.Healthy {
			missing = append(missing, m.ID)
		}
	}
	if want := []string{"n2", "n3"}; !slices.Equal(missing, want) {
		t.Errorf("missing members: got %v, want %v", missing, want)
	}
	ok(olga.Metrics(t.Context()))
	var file bytes.Buffer
	ok(nil, olga.Backup(client.WithConsistency(t.Context(), wire.Stale), &file))
	_, view, err := archive.Read(&file)
	ok(nil, err)
	if providers, users := view.Tree.NumProviders(), view.Tree.NumUsers(); providers != 1 || users != 3 {
		t.Errorf("the archive has %d providers and %d users, want 1 and 3", providers, users)
	}

	const staleBackup = "/v1/backup?consistency=stale"
	for _, denied := range []struct {
		name, token string
		paths       []string
	}{
		{"a replaced token", replaced, []string{staleBackup, "/v1/cluster", "/metrics"}},
		{"a removed user", removed, []string{staleBackup, "/v1/cluster", "/metrics"}},
		{"an unknown token", usertoken.New(), []string{staleBackup, "/v1/cluster", "/metrics"}},
		{"an ordinary user", ordinary, []string{staleBackup}},
		{"a token that only the log has", current, []string{"/v1/backup", "/v1/users?consistency=stale"}},
	} {
		for _, path := range denied.paths {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.servers[0].URL()+path, nil)
			ok(nil, err)
			r.Header.Set(auth.TokenHeader, denied.token)
			r.Header.Set(wire.HeaderTimeout, "1") // no leader will come
			resp, err := c.client(t).Do(r)
			ok(nil, err)
			ok(nil, resp.Body.Close())
			if resp.StatusCode != http.StatusServiceUnavailable {
				t.Errorf("GET %s with %s: got status %d, want 503", path, denied.name, resp.StatusCode)
			}
		}
	}
}
