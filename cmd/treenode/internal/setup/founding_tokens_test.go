package setup

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/internal/founding"
)

const oneDay = 24 * time.Hour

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
	c.FoundingRenewed = time.Now().Add(-365 * oneDay)
	if mustInvite(t, c, "b").Founds() {
		t.Fatal("got a founding invitation with expired tokens, want one that founds nothing")
	}
	c.RenewFounding()
	if _, err := c.Correct(c.Admin, c.Nodes); err != nil {
		t.Fatal(err)
	}
	b := mustInvite(t, c, "b")
	again, err := c.Invite(t.Context(), InviteRequest{Name: "a", Connect: clusterDown, Login: c.AdminLogin()})
	if err == nil {
		err = join(t, again, dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	admin, _ := c.readAdminLogin()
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

func TestInvitationDoesNotProlongExpiredTokens(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, Node{"a", "10.0.0.1", 8778}, Node{"b", "10.0.0.2", 8778})
	c.FoundingRenewed = time.Now().Add(-2 * oneDay)
	for _, name := range []string{"a", "b", "a"} {
		if mustInvite(t, c, name).Founds() {
			t.Errorf("%s: got a founding invitation, want one that founds nothing", name)
		}
	}
}

func TestWaitingFounderStillFoundsAfterAnExpiredInvitation(t *testing.T) {
	t.Parallel()
	a := freeNode(t, "a")
	c := newSavedCluster(t, a, Node{"b", "127.0.0.2", a.Port})
	dir := t.TempDir()
	if err := join(t, mustInvite(t, c, "a"), dir); err != nil {
		t.Fatal(err)
	}
	c.FoundingRenewed = time.Now().Add(-365 * oneDay)
	wantError(t, join(t, mustInvite(t, c, "a"), dir), "treenode init")
	c.RenewFounding()
	if err := join(t, mustInvite(t, c, "a"), dir); err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(layoutBelow(dir).nodeFile(foundingFile))
	if want := founding.Marshal(c.Founding); !slices.Equal(got, want) {
		t.Errorf("got the founding file\n%s\nwant\n%s", got, want)
	}
}
