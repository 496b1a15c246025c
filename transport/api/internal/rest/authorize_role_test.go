package rest

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
)

func TestRefusalNamesARoleThatWorks(t *testing.T) {
	const limited = "the role admin may do this, and one with the role user only for its own claims"
	for _, c := range []struct {
		route Route
		want  string
	}{
		{Route{Action: policy.ReadAudit, OwnAction: policy.ReadOwnHistory}, limited},
		{Route{Action: policy.WriteConsumers, AllowsHolds: true}, limited},
		{Route{Action: policy.ReadHours}, "the role user may do this"},
	} {
		got := c.route.ForbiddenFor(policy.Default(), auth.Identity{User: "eve", Project: "lab", Roles: []string{"reader"}})
		if !strings.HasSuffix(got.Message, c.want) {
			t.Errorf("%s: got %q, want it to end with %q", c.route.Action, got.Message, c.want)
		}
	}
}
