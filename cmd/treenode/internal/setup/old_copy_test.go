package setup

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/usertoken"
)

// installGrown installs the machine name as a cluster of a and b has invited it. It returns a copy of the
// record that knows only the node a, and has another token for the machine.
func installGrown(t *testing.T, name string) (old *Cluster, installed *Invitation, dir string) {
	old, dir = newTestCluster(t, freeNode(t, "a")), t.TempDir()
	old.Machines[name] = Machine{AgentToken: usertoken.New()}
	installed = mustInvite(t, old, name)
	installed.Nodes = append(installed.Nodes, Node{"b", "127.0.0.2", old.Nodes[0].Port})
	installed.AgentToken, installed.Unconfirmed = usertoken.New(), false
	if installed.Node != nil {
		installed.Node.Founding = nil
	}
	l := layoutBelow(dir)
	files, _ := l.agentConfig(installed)
	if _, err := writeFiles(new(undoLog), append(files, file{path: l.invitation(), content: installed.Encode()}), noGroup); err != nil {
		t.Fatal(err)
	}
	return old, installed, dir
}

func TestOldCopyInAnOutage(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a", "box"} {
		old, installed, dir := installGrown(t, name)
		if err := join(t, mustInvite(t, old, name), dir); err != nil {
			t.Fatal(err)
		}
		l, files := layoutBelow(dir), snapshot(t, dir)
		if strings.Contains(files[l.nodeOptions()], "bootstrap_expect") {
			t.Errorf("%s: got a founding node, want one that waits for b", name)
		}
		if got, want := files[l.agentOptions()], installed.Nodes[1].API(); !strings.Contains(got, want) {
			t.Errorf("%s: got the agent's options\n%s\nwant the endpoint %s", name, got, want)
		}
		if !strings.Contains(files[l.agentFile("token")], installed.AgentToken) {
			t.Errorf("%s: got the copy's token, want the installed one", name)
		}
	}
}

func TestRenewalWithoutAnAgentToken(t *testing.T) {
	t.Parallel()
	c, installed, dir := installGrown(t, "a")
	c.Founding, c.Machines["a"] = nil, Machine{MemberOf: "this"}
	inv, err := c.Invite(t.Context(), InviteRequest{Name: "a", Connect: clusterDown})
	if err == nil {
		inv, err = ReadInvitation(bytes.NewReader(inv.Encode()))
	}
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, join(t, inv, t.TempDir()), "only renews certificates")
	err = join(t, inv, dir)
	if token, _ := os.ReadFile(layoutBelow(dir).agentFile("token")); err != nil || string(token) != installed.AgentToken+"\n" {
		t.Errorf("got %v, want a renewal that keeps the agent's token", err)
	}
}

func TestOnlyAConfirmedRecordShortensALogin(t *testing.T) {
	t.Parallel()
	c := &Cluster{Nodes: []Node{{"a", "moved", 8778}}, opened: []string{"a:8778"}}
	for _, want := range [][]string{{"moved:8778", "b:8778"}, {"moved:8778"}} {
		if got := c.UpdatedEndpoints([]string{"a:8778", "b:8778"}); !slices.Equal(got, want) {
			t.Errorf("confirmed: %v: got %v, want %v", c.confirmed, got, want)
		}
		c.confirmed = true
	}
}
