package setup

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/local"
)

// freeNode returns a loopback node whose two ports are free.
func freeNode(t testing.TB, name string) Node {
	for {
		ports, err := local.FreePorts(2)
		if err != nil {
			t.Fatal(err)
		}
		if ports[1] == ports[0]+1 {
			return Node{name, "127.0.0.1", ports[0]}
		}
	}
}

func newTestCluster(t testing.TB, nodes ...Node) *Cluster {
	c, err := NewCluster("ops", nodes)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var errClusterDown = errors.New("the cluster is down")

func clusterDown([]string) (*client.Client, error) { return nil, errClusterDown }

func mustInvite(t testing.TB, c *Cluster, name string) *Invitation {
	inv, err := c.Invite(t.Context(), InviteRequest{Name: name, Warn: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	return inv
}

func join(t *testing.T, inv *Invitation, dir string) error {
	in, err := NewInstallation(inv, dir, t.Logf)
	if err == nil {
		in.FilesOnly = true
		err = in.Check(t.Context())
	}
	if err == nil {
		err = in.Install(t.Context())
	}
	return err
}

// snapshot returns the mode and content of everything below dir.
func snapshot(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			content, _ := os.ReadFile(path) //nolint:gosec // the test's own directory
			all[path] = info.Mode().String() + " " + string(content)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func TestParseNode(t *testing.T) {
	for address, want := range map[string]string{
		"10.0.0.1": "10.0.0.1:8778", "10.0.0.1:9000": "10.0.0.1:9000", "gpu-1.example": "gpu-1.example:8778",
		"fd00::1": "[fd00::1]:8778", "[fd00::1]": "[fd00::1]:8778", "[fd00::1]:9000": "[fd00::1]:9000",
		"": "", "10.0.0": "", "10.0.0.256": "", "10.0.0.1/24": "", "0.0.0.0": "", "https://a": "", "a:80": "", "a:65535": "", "a\nb": "",
	} {
		if n, err := ParseNode("n1", address); (err != nil) != (want == "") || err == nil && n.API() != want {
			t.Errorf("%q: got %s, %v; want %q", address, n.API(), err, want)
		}
	}
}

func TestNewClusterRejectsConflictingNodes(t *testing.T) {
	for want, second := range map[string]Node{
		"two nodes are named": {"a", "10.0.0.2", 8778},
		"use the same port":   {"b", "10.0.0.1", 8779},
		"loopback":            {"b", "localhost", 8778},
	} {
		_, err := NewCluster("ops", []Node{{"a", "10.0.0.1", 8778}, second})
		wantError(t, err, want)
	}
}

func TestInvitationHoldsOnlyItsMachinesSecrets(t *testing.T) {
	c := newTestCluster(t, Node{"a", "10.0.0.1", 8778}, Node{"b", "10.0.0.2", 8778})
	inv := mustInvite(t, c, "a")
	dir := t.TempDir()
	files, _ := layoutBelow(dir).nodeConfig(inv)
	text := inv.CA + inv.AgentToken
	for _, f := range files {
		text += string(f.content)
	}
	for name, secret := range map[string]string{
		"peer CA key": string(c.peerCA.Key), "API CA key": string(c.apiCA.Key), "admin token": c.adminToken, "b's token": c.Machines["b"].AgentToken,
	} {
		if strings.Contains(text, secret) {
			t.Errorf("the invitation holds the %s", name)
		}
	}
	if len(inv.Node.Founding) != 3 {
		t.Errorf("%d founding credentials, want the administrator and two agents", len(inv.Node.Founding))
	}
}

func TestInviteWhileClusterIsDown(t *testing.T) {
	a := freeNode(t, "a")
	c := newTestCluster(t, a)
	first := mustInvite(t, c, "a")
	second, err := c.Invite(t.Context(), InviteRequest{Name: "a", Connect: clusterDown})
	if err != nil {
		t.Fatal(err)
	}
	if first.AgentToken != second.AgentToken || first.Node.PeerCert == second.Node.PeerCert {
		t.Error("a renewal must keep the token and replace the certificates")
	}
	before := string(c.record())
	b := &Node{"b", "127.0.0.2", 8778}
	for want, r := range map[string]InviteRequest{
		"is down":           {Name: "b"},
		"cluster is down":   {Name: "b", Node: b},
		"--node with":       {Name: "b", Replace: "a"},
		"x is not a node":   {Name: "b", Node: b, Replace: "x"},
		"without --replace": {Name: "a", Replace: "a"},
		"current address":   {Name: "b", Node: &Node{"b", a.Host, a.Port}, Replace: "a"},
	} {
		r.Connect = clusterDown
		_, err := c.Invite(t.Context(), r)
		wantError(t, err, want)
	}
	if string(c.record()) != before {
		t.Error("a failed invitation changed the record")
	}
}

func TestReadInvitationRejectsBadInput(t *testing.T) {
	c := newTestCluster(t, Node{"a", "10.0.0.1", 8778})
	inv := mustInvite(t, c, "a")
	text := string(inv.Encode())
	for _, good := range []string{text, "Hello,\n" + text + "Bye\n", strings.ReplaceAll(text, "\n", "\r\n")} {
		if got, err := ReadInvitation(strings.NewReader(good)); err != nil || string(got.Encode()) != text {
			t.Errorf("ReadInvitation(%.20q...): got error %v or another invitation, want the one that was encoded", good, err)
		}
	}
	line, _ := c.AdminLogin().Line()
	lines := strings.SplitAfter(text, "\n")
	injected := *inv
	injected.Name = "a\nauth: noauth2"
	for want, bad := range map[string]string{
		"is empty":          " \n",
		"truncated":         text[:len(text)/2],
		"start is missing":  text[100:],
		"checksum is wrong": strings.Join(lines[:10], "") + strings.Join(lines[11:], ""),
		"several":           text + string(mustInvite(t, c, "a").Encode()),
		"a login line":      line,
		"upgrade":           strings.Replace(text, "Version: 1", "Version: 3", 1),
		"more than":         strings.Repeat("x", maxInvitationBytes+1),
	} {
		_, err := ReadInvitation(strings.NewReader(bad))
		wantError(t, err, want)
	}
	wantError(t, injected.check(), "is not a valid machine name")
	wantError(t, inv.checkDates(time.Now().Add(-time.Hour)), "clock")
	wantError(t, inv.checkDates(time.Now().Add(certLifetime+time.Hour)), "invite a again")
}

func FuzzReadInvitation(f *testing.F) {
	f.Add(mustInvite(f, newTestCluster(f, Node{"a", "10.0.0.1", 8778}), "a").Encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		if inv, err := ReadInvitation(bytes.NewReader(text)); err == nil {
			if _, err := ReadInvitation(bytes.NewReader(inv.Encode())); err != nil {
				t.Error(err)
			}
		}
	})
}

// With the line of an earlier package, three nodes that have left would create a cluster by themselves.
func TestLeaveRestoresTheCurrentPackageDefault(t *testing.T) {
	for _, line := range []string{packageDefault, "bootstrap_expect: 3"} {
		path := filepath.Join(t.TempDir(), "treenode.yaml")
		if err := os.WriteFile(path, []byte("  "+line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		joined, err := mergeSettings(path, []setting{{expectKey, "1"}}, ": ")
		if err = errors.Join(err, os.WriteFile(path, joined, 0o600), removeBlock(path)); err != nil {
			t.Fatalf("%s: got %v, want no error", line, err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != "  "+packageDefault+"\n" {
			t.Errorf("%s: got %q and the error %v, want %q", line, got, err, packageDefault)
		}
	}
}

func TestJoinIsRepeatableAndKeepsOptions(t *testing.T) {
	c, dir := newTestCluster(t, freeNode(t, "a")), t.TempDir()
	layout := layoutBelow(dir)
	os.MkdirAll(layout.NodeConfig, 0o700)
	os.WriteFile(layout.nodeOptions(), []byte(packageDefault+"\nlog_level: debug"), 0o600)
	old, renewed := mustInvite(t, c, "a"), mustInvite(t, c, "a")
	if err := errors.Join(join(t, old, dir), join(t, renewed, dir)); err != nil {
		t.Fatal(err)
	}
	want := snapshot(t, dir)
	if got := want[layout.nodeFile("peer.key")]; got != "-rw------- "+renewed.Node.PeerKey {
		t.Errorf("peer.key is not the renewed key with mode 0600: %.10s", got)
	}
	if options := want[layout.nodeOptions()]; !strings.Contains(options, "#"+packageDefault+"\nlog_level: debug\n") || strings.Count(options, "node_id") != 1 {
		t.Errorf("options:\n%s", options)
	}
	if err := errors.Join(join(t, renewed, dir), join(t, old, dir)); err != nil || !maps.Equal(snapshot(t, dir), want) {
		t.Errorf("repeated and outdated invitations changed files: %v", err)
	}
}

func TestFirstRenewalOfAnAddedNodeKeepsItsOptions(t *testing.T) {
	t.Parallel()
	c, dir := newTestCluster(t, freeNode(t, "a")), t.TempDir()
	c.Founding = nil
	l, added := layoutBelow(dir), mustInvite(t, c, "a")
	added.Node.JoinToken, added.Node.Replaces = "a join token", "lost"
	if err := join(t, added, dir); err != nil {
		t.Fatal(err)
	}
	id, err := datadir.Open(l.Data, "a")
	if err != nil {
		t.Fatal(err)
	}
	id.ClusterID, id.Logged = "this", true
	want := snapshot(t, dir)[l.nodeOptions()]
	if err := errors.Join(id.Save(l.Data), join(t, mustInvite(t, c, "a"), dir)); err != nil {
		t.Fatal(err)
	}
	if got := snapshot(t, dir)[l.nodeOptions()]; got != want {
		t.Errorf("got the options\n%s\nwant them unchanged, so that the node does not restart:\n%s", got, want)
	}
}

func TestFailedJoinChangesNothing(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("join needs Linux")
	}
	a := freeNode(t, "a")
	c := newTestCluster(t, a, Node{"b", "127.0.0.2", a.Port})
	other := newTestCluster(t, a)
	for want, prepare := range map[string]func(*testing.T, Layout, string){
		"belongs to another cluster": func(t *testing.T, _ Layout, dir string) { join(t, mustInvite(t, other, "a"), dir) },
		"has joined as b":            func(t *testing.T, _ Layout, dir string) { join(t, mustInvite(t, c, "b"), dir) },
		"data of node a of another":  func(_ *testing.T, l Layout, _ string) { datadir.Open(l.Data, "a") },
		"treenode.yaml:2: tls_cert is set by hand": func(_ *testing.T, l Layout, _ string) {
			os.MkdirAll(l.NodeConfig, 0o700)
			os.WriteFile(l.nodeOptions(), []byte("ui: false\ntls_cert: mine.crt\n"), 0o600)
		},
		"is in use": func(t *testing.T, _ Layout, _ string) {
			l, err := net.Listen("tcp", a.Peer())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
		},
		// This fails after the node's files are written.
		"is a directory": func(_ *testing.T, l Layout, _ string) {
			os.MkdirAll(l.agentFile("token"), 0o700)
			os.MkdirAll(l.NodeConfig, 0o700)
			os.WriteFile(l.nodeOptions(), []byte("ui: false\n"), 0o640)
		},
	} {
		t.Run(want, func(t *testing.T) {
			dir := t.TempDir()
			prepare(t, layoutBelow(dir), dir)
			before := snapshot(t, dir)
			wantError(t, join(t, mustInvite(t, c, "a"), dir), want)
			if !maps.Equal(snapshot(t, dir), before) {
				t.Error("files changed")
			}
		})
	}
}

func TestHostFileOfEarlierSetupIsNotSuccess(t *testing.T) {
	agent, err := client.New([]string{clienttest.New(t).URL})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()
	const own, stale = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
	in := &Installation{Run: t.TempDir(), Invitation: &Invitation{Name: "a"}}
	check := func(host string) error {
		if err := devicelock.Dir(in.Run).Publish(host, nil, false); err != nil {
			t.Fatal(err)
		}
		return in.checkPublished(t.Context(), agent)
	}
	wantError(t, check(stale), "not been published")
	if _, err := agent.CreateProvider(t.Context(), client.CreateProvider{Name: "a", UUID: own}); err != nil {
		t.Fatal(err)
	}
	wantError(t, check(stale), "not been published")
	if err := check(own); err != nil {
		t.Error(err)
	}
}
