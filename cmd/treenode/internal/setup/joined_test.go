package setup

import (
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/api"
)

func TestJoinedMachinesComeFromTheCluster(t *testing.T) {
	t.Parallel()
	url := serveStoredUsers(t)
	r := InviteRequest{Warn: func(text string) { t.Errorf("got the warning %q, want none", text) }}
	r.Connect = func([]string) (*client.Client, error) { return client.New([]string{url}, client.WithToken("admin")) }
	admin, err := r.Connect(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	c, now := newTestCluster(t, Node{"node", "10.0.0.1", 8778}), time.Now()
	c.Machines = map[string]Machine{
		"node":            {MemberOf: "this"},
		"not-yet-joined":  {Invited: now},
		"revoked-by-copy": {Invited: now},
		"former-node":     {Invited: now, PeerCerts: []string{"a certificate"}},
		"now-an-agent":    {Invited: now, PeerCerts: []string{"a certificate"}, AgentOnly: true},
	}
	for host, ca := range map[string]string{
		"node": c.CA(), "invited-by-copy": c.CA(), "former-node": c.CA(), "now-an-agent": c.CA(), "by-hand": "another identity", "not-yet-joined": "",
	} {
		if _, err := admin.IssueAgentToken(t.Context(), host); err != nil {
			t.Fatal(err)
		}
		if ca == "" {
			continue
		}
		id, err := joinedUUID(ca, host)
		if err == nil {
			_, err = admin.CreateProvider(t.Context(), client.CreateProvider{Name: host, UUID: id})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for hasLeader, want := range map[bool][]string{
		true:  {"node", "invited-by-copy", "not-yet-joined", "now-an-agent"},
		false: {"node", "not-yet-joined", "now-an-agent", "revoked-by-copy"},
	} {
		c.confirmed = hasLeader
		if got := c.JoinedMachines(t.Context(), r); !slices.Equal(got, want) {
			t.Errorf("with a leader: %v: got %v, want %v", hasLeader, got, want)
		}
	}
}

// serveStoredUsers starts an API with stored users, which also accepts the token "admin". It returns its URL.
func serveStoredUsers(t *testing.T) string {
	node := storetest.New()
	server := httptest.NewServer(api.New(node, api.Config{Auth: agentAuth{node}, OtherUsers: func(string) string { return "" }}))
	t.Cleanup(server.Close)
	return server.URL
}
