package api

import (
	"fmt"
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

func TestNewUserGetsNoMoreThanWasAsked(t *testing.T) {
	l := newStoredLab(t)
	add := func(status int, name, fields string) {
		t.Helper()
		l.want(status, "olga", "POST /v1/users", fmt.Sprintf(`{"name": %q, "token_sha256": "%x"%s}`, name, [32]byte(tokenHash(name)), fields))
	}
	add(400, "eva", "") // the node accepts no stored tokens
	l.reconfigure(l.node, Config{OtherUsers: func(name string) string { return map[string]string{"nova": "the token file"}[name] }})
	add(409, "nova", "") // the new user would own the claims of the other one
	add(400, "eva", `, "system": true, "project": "web"`)
	for name, c := range map[string]struct{ fields, want string }{
		"eva":         {"", "default [user]"},
		"sam":         {`, "system": true, "roles": ["reader"]`, " [reader]"},
		"rita":        {`, "roles": ["reader"]`, "default [reader]"},
		"agent:other": {`, "roles": ["agent"]`, " [agent]"},
	} {
		add(200, name, c.fields)
		if u, _ := l.node.View().Tree.FindUser(name); fmt.Sprint(u.Project, " ", u.Roles) != c.want {
			t.Errorf("%s: got the project %q and the roles %q, want %s", name, u.Project, u.Roles, c.want)
		}
	}
}
