package api

import (
	"net/http"
	"testing"

	"github.com/treenode/treenode/transport/policy"
)

// These requests need a second right besides that of their route. The default roles have both or neither.
func TestRequestNeedsItsSecondRight(t *testing.T) {
	for _, c := range []struct{ action, route, body string }{
		{policy.ReadProviders, "GET /v1/status", ""},
		{policy.ReadProviders, "POST /v1/claims", findCPU},
		{policy.ReadConsumers, "DELETE /v1/queue/0000000a", ""},
		{policy.WriteConsumers, "DELETE /v1/users/ann?release=true", ""},
		{policy.WriteConsumers, "POST /v1/jobs/cancel", `{"claims": ["` + claimID(1) + `"]}`},
	} {
		rules, err := policy.New(policy.Secure, []byte(c.action+": '!'"))
		if err != nil {
			t.Fatal(err)
		}
		l := newStoredLab(t)
		l.reconfigure(l.node, Config{Policy: rules})
		l.want(http.StatusForbidden, "olga", c.route, c.body)
	}
}
