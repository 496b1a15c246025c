package setup

import (
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestRecordFollowsMembers(t *testing.T) {
	now := time.Now()
	a, b := Node{"a", "10.0.0.1", 8778}, Node{"b", "10.0.0.2", 8778}
	for name, test := range map[string]struct {
		request  InviteRequest
		member   string
		replaces string
		token    wire.JoinToken
		kept     bool
	}{
		"member":                 {member: "b", kept: true},
		"removed":                {},
		"removed, and invited":   {request: InviteRequest{Name: "b"}},
		"invited with --node":    {request: InviteRequest{Name: "b", Node: &b}, kept: true},
		"named by --replace":     {request: InviteRequest{Name: "c", Replace: "b"}, kept: true},
		"pending replacement":    {member: "lost", replaces: "lost", kept: true},
		"open invitation":        {token: wire.JoinToken{Node: "b", Expires: now.Add(time.Hour)}, kept: true},
		"expired invitation":     {token: wire.JoinToken{Node: "b", Expires: now.Add(-time.Hour)}},
		"joining":                {token: wire.JoinToken{Node: "b", Expires: now.Add(time.Hour), Used: &now}, kept: true},
		"joined, then removed":   {token: wire.JoinToken{Node: "b", Expires: now.Add(time.Hour), Used: new(now.Add(-time.Hour))}},
		"another one is invited": {token: wire.JoinToken{Node: "c", Expires: now.Add(time.Hour)}},
	} {
		c, warned := newTestCluster(t, a, b), false
		c.Machines["b"] = Machine{Replaces: test.replaces}
		test.request.Warn = func(string) { warned = true }
		members := []wire.Member{{ID: "a"}}
		if test.member != "" {
			members = append(members, wire.Member{ID: test.member})
		}
		c.keepCurrentNodes(test.request, members, []wire.JoinToken{test.token}, now)
		if slices.Contains(c.Nodes, b) != test.kept || warned == test.kept || (c.Founding != nil) != test.kept {
			t.Errorf("%s: nodes %v, warned %v, may found %v", name, c.Nodes, warned, c.Founding != nil)
		}
	}
}
