package setup

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/internal/usertoken"
)

func TestClusterThatHasRunIsNotFoundedAgain(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*Cluster, *InviteRequest) error
		founds  bool
	}{
		"nothing has happened": {func(*Cluster, *InviteRequest) error { return nil }, true},
		"another cluster's users have changed": {func(c *Cluster, _ *InviteRequest) error {
			return MarkFounded(newTestCluster(t, c.Nodes...).CA())
		}, true},
		"its users have changed": {func(c *Cluster, _ *InviteRequest) error { return MarkFounded(c.CA()) }, false},
		"it has listed a member": {func(c *Cluster, _ *InviteRequest) error {
			c.Machines["a"] = Machine{AgentToken: c.Machines["a"].AgentToken, MemberOf: "this"}
			return nil
		}, false},
		"the user's login has a later token": {func(_ *Cluster, r *InviteRequest) error {
			r.Login.Token = usertoken.New()
			return nil
		}, false},
		"admin.login has a later token": {func(c *Cluster, _ *InviteRequest) error {
			return c.writeAdminLogin(login.Login{Endpoints: Endpoints(c.Nodes), CA: c.CA(), User: c.Admin, Token: usertoken.New()})
		}, false},
	} {
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		c := newSavedCluster(t, freeNode(t, "a"))
		r := InviteRequest{Name: "a", Connect: clusterDown, Login: c.AdminLogin()}
		if err := test.prepare(c, &r); err != nil {
			t.Fatal(err)
		}
		inv, err := c.Invite(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		if inv.Founds() != test.founds {
			t.Errorf("%s: got an invitation that founds: %v, want %v", name, inv.Founds(), test.founds)
		}
	}
}

func TestMarkFoundedUpdatesTheDefaultDirectory(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	c := newTestCluster(t, Node{"a", "10.0.0.1", 8778})
	dir, err := DefaultDir()
	if err == nil {
		err = c.Create(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		ca   string
		want int
	}{{newTestCluster(t, c.Nodes...).CA(), 2}, {c.CA(), 0}} {
		if err := MarkFounded(step.ca); err != nil {
			t.Fatal(err)
		}
		saved, err := OpenCluster(dir)
		if err != nil {
			t.Fatal(err)
		}
		saved.Close()
		if len(saved.Founding) != step.want {
			t.Errorf("got %d founding credentials, want %d", len(saved.Founding), step.want)
		}
	}
}

func TestOldInvitationFoundsNoCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inv := mustInvite(t, newTestCluster(t, freeNode(t, "a")), "a")
	if err := join(t, inv, dir); err != nil {
		t.Fatal(err)
	}
	inv.Issued = inv.Issued.Add(-JoinTokenLifetime - time.Minute)
	wantError(t, join(t, inv, t.TempDir()), "only for a day")

	// A container gets the same invitation at each start.
	in := &Installation{Layout: layoutBelow(dir), Invitation: inv}
	if err := in.recordInvitation(new(undoLog)); err != nil {
		t.Fatal(err)
	}
	if _, err := datadir.Open(in.Data, "a"); err != nil {
		t.Fatal(err)
	}
	if err := join(t, inv, dir); err != nil {
		t.Errorf("with the node's data: got %v, want no error", err)
	}
}

func TestForgetFoundingKeepsOtherOptions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := layoutBelow(dir)
	writeText(t, l.nodeOptions(), "log_level: debug\n")
	inv := mustInvite(t, newTestCluster(t, freeNode(t, "a")), "a")
	if err := join(t, inv, dir); err != nil {
		t.Fatal(err)
	}
	if err := l.forgetFounding(); err != nil {
		t.Fatal(err)
	}
	files := snapshot(t, dir)
	options := files[l.nodeOptions()]
	if !strings.Contains(options, "log_level") || strings.Contains(options, expectKey) || exists(l.nodeFile(foundingFile)) {
		t.Errorf("got the options\n%s\nwant log_level, and no founding options or file", options)
	}
	// Other options would restart the node.
	if err := join(t, inv, dir); err != nil {
		t.Fatal(err)
	}
	if again := snapshot(t, dir); !maps.Equal(again, files) {
		t.Errorf("the first invitation has changed the files again: got the options\n%s\nwant\n%s", again[l.nodeOptions()], options)
	}
}
