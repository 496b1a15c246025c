package setup

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/founding"
)

// newSavedCluster returns a cluster that has a CA directory.
func newSavedCluster(t *testing.T, nodes ...Node) *Cluster {
	c := newTestCluster(t, nodes...)
	if err := c.Create(filepath.Join(t.TempDir(), "cluster")); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestStageWhileNoNodeResponds(t *testing.T) {
	t.Parallel()
	a := freeNode(t, "a")
	c := newSavedCluster(t, a, Node{"b", "127.0.0.2", a.Port})
	for _, step := range []struct {
		name string
		do   func()
		want Stage
	}{
		{"one node is invited", func() { mustInvite(t, c, "a") }, StageUnfounded},
		{"both are invited", func() { mustInvite(t, c, "b") }, StageUnknown},
		{"the nodes have changed", func() { c.forgetNode("b") }, StageFounded},
	} {
		step.do()
		if got, err := c.Survey(t.Context(), InviteRequest{Connect: clusterDown}); err != nil || got != step.want {
			t.Errorf("%s: got the stage %d and %v, want %d", step.name, got, err, step.want)
		}
	}
}

func TestCorrectedFounders(t *testing.T) {
	t.Parallel()
	a := freeNode(t, "a")
	broken, spare := Node{"broken", "127.0.0.2", a.Port}, Node{"spare", "127.0.0.3", a.Port}
	c, dir := newSavedCluster(t, a, broken), t.TempDir()
	first := mustInvite(t, c, "a")
	mustInvite(t, c, "broken")
	if err := join(t, first, dir); err != nil {
		t.Fatal(err)
	}
	dropped, err := c.Correct("olga", []Node{a, spare})
	if err != nil || !slices.Equal(dropped, []string{"broken"}) || c.peerCRL == nil {
		t.Fatalf("got %v, dropped %v and the list %q; want broken dropped and revoked", err, dropped, c.peerCRL)
	}
	in, err := NewInstallation(mustInvite(t, c, "a"), dir, t.Logf)
	if err == nil {
		err = in.Check(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	want := []founding.Credential{founding.Admin("olga", c.adminToken), founding.Agent("a", first.AgentToken), founding.Agent("spare", c.Machines["spare"].AgentToken)}
	if got, want := string(founding.Marshal(in.Invitation.Node.Founding)), string(founding.Marshal(want)); got != want {
		t.Errorf("got the founding file\n%s\nwant\n%s", got, want)
	}
	if got := in.Invitation.Nodes; !slices.Equal(got, c.Nodes) || !in.startFilesChanged {
		t.Errorf("got the nodes %v and a restart: %v, want %v and a restart", got, in.startFilesChanged, c.Nodes)
	}
	if l, err := c.readAdminLogin(); err != nil || l.User != "olga" || strings.Join(l.Endpoints, ",") != a.API()+","+spare.API() {
		t.Errorf("got the login %v and %v, want olga's at the corrected nodes", l, err)
	}
}
