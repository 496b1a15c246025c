package cli

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/api"
)

func TestUserCommands(t *testing.T) {
	n := clienttest.New(t)
	if errs := fails(t, n, cmdutil.ExitRejected, "user", "add", "ann"); !strings.Contains(errs, "--auth tokens") {
		t.Errorf("on a node without stored users: %s", errs)
	}
	withUsers := api.New(n.Node, api.Config{OtherUsers: func(string) string { return "" }})
	n.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) { withUsers.ServeHTTP(w, r) })
	add := func(args ...string) string {
		t.Helper()
		out, errs, code := run(t, "", append([]string{"user", "add", "--endpoint", n.URL}, args...)...)
		if code != cmdutil.ExitOK || strings.Count(out, "\n") != 1 {
			t.Fatalf("user add %q: exit code %d\n%s%s", args, code, out, errs)
		}
		return strings.TrimSpace(out)
	}
	ownerOf := func(token string) string {
		if u, ok := n.Node.View().Tree.UserByToken(usertoken.Sum(token)); ok {
			return u.Name + " " + u.Project + " " + strings.Join(u.Roles, ",")
		}
		return ""
	}

	first, err := login.Parse(add("ann", "--project", "vision"))
	if err != nil || first.User != "ann" || ownerOf(first.Token) != "ann vision user" {
		t.Fatalf("the login line is for %q, %v", ownerOf(first.Token), err)
	}
	for want, args := range map[string][]string{
		"add --new-token": {"ann"}, "user set ann": {"ann", "--new-token", "--roles", "admin"}, "there is no user": {"bob", "--new-token"},
	} {
		if out, errs, code := run(t, "", append([]string{"user", "add", "--endpoint", n.URL}, args...)...); code == cmdutil.ExitOK || out != "" || !strings.Contains(errs, want) {
			t.Errorf("user add %q: exit code %d\n%s%s", args, code, out, errs)
		}
	}
	ci := add("ann", "--ci")
	add("ann", "--new-token")
	succeed(t, n, "user", "set", "ann", "--roles", "admin")
	if ownerOf(first.Token) != "" || ownerOf(ci) != "ann vision admin" {
		t.Errorf("the replaced token is for %q, the one for CI for %q", ownerOf(first.Token), ownerOf(ci))
	}
	if list := succeed(t, n, "user", "list"); !strings.Contains(list, "vision") || !strings.Contains(list, "ci (") {
		t.Errorf("the list is\n%s", list)
	}
	if export := succeed(t, n, "export"); strings.Contains(export, `"vision"`) || strings.Contains(export, usertoken.Hash(ci)) {
		t.Errorf("the export has the user:\n%s", export)
	}

	dir := t.TempDir()
	archive := filepath.Join(dir, "archive")
	succeed(t, n, "backup", archive)
	if _, errs, code := run(t, "", "restore", archive, "--node-id", "n1", "--data-dir", filepath.Join(dir, "data")); code != cmdutil.ExitOK || !strings.Contains(errs, "work again") {
		t.Errorf("restore: exit code %d\n%s", code, errs)
	}

	succeed(t, n, "user", "remove", "ann", "--token-name", "ci")
	fails(t, n, cmdutil.ExitRejected, "user", "remove", "ann")
	add("bob", "--roles", "admin")
	succeed(t, n, "user", "remove", "ann", "--release")
	if left := n.Node.View().Tree.NumUsers(); left != 1 || ownerOf(ci) != "" {
		t.Errorf("%d users are left, and the token for CI is for %q", left, ownerOf(ci))
	}
}

// Through a forwarded port, the login line also has the addresses at which other machines reach the nodes.
func TestUserAddThroughLoopback(t *testing.T) {
	n := clienttest.New(t)
	n.Node.Describe = []cluster.Member{
		{NodeID: "n1", API: "https://192.0.2.1:8778"}, {NodeID: "n2", API: "https://[::1]:8778"}, {NodeID: "n3", API: "http://192.0.2.3:8778"},
	}
	withUsers := api.New(n.Node, api.Config{OtherUsers: func(string) string { return "" }})
	n.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) { withUsers.ServeHTTP(w, r) })
	out, errs, _ := run(t, "", "user", "add", "ann", "--endpoint", n.URL)
	l, err := login.Parse(out)
	if want := []string{"https://192.0.2.1:8778", n.URL}; err != nil || !slices.Equal(l.Endpoints, want) {
		t.Errorf("got endpoints %q and error %v, want %q: %s", l.Endpoints, err, want, errs)
	}
}
