package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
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

// A change of the cluster does not pass the state machine's check of the account.
func TestRemovedAdministratorAddsNoMember(t *testing.T) {
	l := newStoredLab(t)
	body := &onRead{strings.NewReader(`{"raft_id": "n", "peer": "127.0.0.1:1"}`), func() { l.apply(tree.RemoveUser{Name: "max"}) }}
	r, w := httptest.NewRequestWithContext(t.Context(), "POST", "/v1/cluster/members", body), httptest.NewRecorder()
	r.Header = http.Header{auth.TokenHeader: {"max"}, "Content-Type": {"application/json"}}
	l.s.ServeHTTP(w, r)
	if calls := l.node.Calls(); w.Code != http.StatusUnauthorized || len(calls) > 0 {
		t.Errorf("got the status %d and the calls %q, want 401 and no call", w.Code, calls)
	}
}
