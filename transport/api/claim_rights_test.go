package api

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// Project members may have holds but no other claims. They can't distinguish other projects' claims
// from missing ones.
func TestMembersMayOnlyChangeOwnHolds(t *testing.T) {
	consumers := tokenAuth{
		"admin":  {User: "a", Project: "admin", Roles: []string{"admin"}},
		"eva":    {User: "eva", Project: "ml", Roles: []string{"member"}},
		"max":    {User: "max", Project: "vision", Roles: []string{"member"}},
		"system": {User: "s", System: true, Roles: []string{"member"}},
		"reader": {User: "r", Project: "ml", Roles: []string{"reader"}},
	}
	node := newNode()
	served := httptest.NewServer(newTestServer(t, node, Config{Auth: consumers}))
	defer served.Close()
	const (
		timed   = "/v1/consumers/c0000000-0000-4000-8000-000000000001"
		endless = "/v1/consumers/c0000000-0000-4000-8000-000000000002"
		nobodys = "/v1/consumers/c0000000-0000-4000-8000-000000000003"
		placed  = "/v1/consumers/c0000000-0000-4000-8000-000000000004"
		gpu     = `"question": {"groups": [{"resources": {"PGPU": 1}}]}`
	)
	uuid := func(path string) string { return path[len("/v1/consumers/"):] }
	claim := func(path, project string) string {
		return `{"claim": {"consumers": [{"uuid": "` + uuid(path) + `", "project": "` + project + `", "allocations": [{"provider": "host", "resources": {"PGPU": 1}}]}]}}`
	}
	hold := func(path, rest string) string { return `{"hold": {"consumer": "` + uuid(path) + `"` + rest + `}}` }
	txn := func(ops ...string) string { return `{"ops": [` + strings.Join(ops, ", ") + `]}` }
	release := `{"release": {"consumers": ["` + uuid(timed) + `"]}}`
	refusals := map[string]string{}
	for _, c := range []struct {
		consumers, method, path, body string
		want                          int
	}{
		{"admin", "POST", "/v1/populate", `{"providers": [{"name": "host", "inventories": {"PGPU": {"total": 8}}}]}`, 200},
		{"admin", "POST", "/v1/claims", `{"find": {` + gpu + `, "consumers": ["` + uuid(endless) + `"], "project": "ml"}}`, 200},

		{"eva", "POST", "/v1/claims", `{"find": {` + gpu + `}}`, 403},
		{"eva", "POST", "/v1/claims", `{"find": {` + gpu + `, "for_seconds": 60, "project": "vision"}}`, 403},
		{"reader", "POST", "/v1/claims", `{"find": {` + gpu + `, "for_seconds": 60}}`, 403},
		{"eva", "POST", "/v1/claims", `{"find": {` + gpu + `, "for_seconds": 60, "consumers": ["` + uuid(timed) + `"]}}`, 200},
		{"eva", "POST", "/v1/claims?dry_run=true", `{"find": {` + gpu + `, "lease_seconds": 60}}`, 200},

		{"eva", "POST", "/v1/txn", txn(claim(placed, "ml")), 403},
		{"eva", "POST", "/v1/txn", txn(claim(placed, "vision"), hold(placed, `, "for_seconds": 60`)), 403},
		{"eva", "POST", "/v1/txn", txn(claim(placed, "ml"), hold(placed, ``)), 403},
		{"eva", "POST", "/v1/txn", txn(claim(placed, "ml"), hold(placed, `, "for_seconds": 60`), `{"create_trait": {"name": "CUSTOM_A"}}`), 403},
		{"eva", "POST", "/v1/txn", txn(claim(placed, ""), hold(placed, `, "for_seconds": 60`)), 200},
		{"eva", "POST", "/v1/txn", txn(claim(endless, "ml"), hold(endless, `, "for_seconds": 60`)), 409},

		{"eva", "POST", "/v1/txn", txn(release, claim(timed, "ml")), 403},
		{"eva", "POST", "/v1/txn?dry_run=true", txn(release, claim(timed, "ml")), 403},
		{"eva", "POST", "/v1/txn", txn(`{"claim": {"consumers": [{"uuid": "`+uuid(timed)+`", "allocations": []}]}}`, claim(timed, "ml")), 403},
		{"eva", "POST", "/v1/txn", txn(release, claim(timed, "ml"), hold(timed, `, "for_seconds": 60`)), 200},

		{"eva", "POST", "/v1/claims", `{"find": {` + gpu + `, "for_seconds": 60, "user": "bob"}}`, 403},
		{"eva", "POST", "/v1/claims", `{"find": {` + gpu + `, "for_seconds": 60, "user": "bob", "wait_seconds": 1}}`, 403},
		{"eva", "POST", "/v1/claims?dry_run=true", `{"find": {` + gpu + `, "for_seconds": 60, "user": "bob"}}`, 403},
		{"eva", "POST", "/v1/txn", txn(claim(nobodys, `ml", "user": "bob`), hold(nobodys, `, "for_seconds": 60`)), 403},
		{"eva", "POST", "/v1/txn", txn(claim(timed, `ml", "user": "bob`)), 403},
		{"system", "POST", "/v1/claims", `{"find": {` + gpu + `, "for_seconds": 60}}`, 403},
		{"system", "POST", "/v1/txn", txn(claim(nobodys, ""), hold(nobodys, `, "for_seconds": 60`)), 403},

		{"admin", "PUT", "/v1/providers/host/cordon", "{}", 200},
		{"eva", "POST", "/v1/txn?dry_run=true", txn(claim(nobodys, ""), hold(nobodys, `, "for_seconds": 60`)), 403},

		{"eva", "POST", "/v1/claims", `{"find": {"question": {"query": "resources=PGPU:1"}, "for_seconds": 60}}`, 409},
		{"admin", "POST", "/v1/populate", `{"providers": [{"name": "spare", "inventories": {"PGPU": {"total": 1}}}]}`, 200},
		{"eva", "POST", "/v1/claims?dry_run=true", `{"find": {"question": {"query": "resources=PGPU:1"}, "for_seconds": 60}}`, 200},

		{"eva", "PUT", timed + "/hold", `{"for_seconds": 120}`, 200},
		{"eva", "POST", "/v1/txn", txn(hold(timed, ``)), 403},
		{"eva", "PUT", endless + "/hold", `{"for_seconds": 120}`, 403},
		{"max", "PUT", timed + "/hold", `{"for_seconds": 120}`, 403},
		{"max", "PUT", nobodys + "/hold", `{"for_seconds": 120}`, 403},
		{"max", "DELETE", timed, "", 403},
		{"max", "DELETE", nobodys, "", 403},
		{"max", "POST", "/v1/txn", txn(release), 403},
		{"eva", "DELETE", endless, "", 403},
		{"eva", "GET", timed, "", 403},
		{"eva", "GET", timed + "/hold?below=host", "", 200},
		{"eva", "GET", endless + "/hold", "", 403},
		{"max", "GET", timed + "/hold", "", 403},
		{"max", "GET", nobodys + "/hold", "", 403},
		{"max", "POST", "/v1/holds/renew", `{"consumers": ["` + uuid(timed) + `"]}`, 200},
		{"eva", "GET", "/v1/holds?project=vision", "", 403},
		{"eva", "POST", "/v1/txn", txn(release), 200},
		{"eva", "DELETE", placed, "", 200},
	} {
		q := request(t, c.method, served.URL+c.path, strings.NewReader(c.body))
		q.Header.Set(auth.TokenHeader, c.consumers)
		resp, body := send(t, q)
		if resp.StatusCode != c.want {
			t.Errorf("%s %s by %s, %s: %d, want %d: %s", c.method, c.path, c.consumers, c.body, resp.StatusCode, c.want, body)
			continue
		}
		if c.want != 403 {
			continue
		}
		e := decodeAuthError(t, body)
		if e.Code != wire.CodeForbidden {
			t.Errorf("%s %s by %s: %v", c.method, c.path, c.consumers, e)
		}
		if c.consumers == "max" && c.method != "POST" { // for both existing and missing claims
			if before, ok := refusals[c.method]; ok && before != e.Message || strings.Contains(e.Message, "c0000000") {
				t.Errorf("%s %s tells %q, another %q", c.method, c.path, e.Message, before)
			}
			refusals[c.method] = e.Message
		}
	}
	if n := node.View().Tree.NumHolds(); n != 0 {
		t.Errorf("%d claims with an end are left", n)
	}
}

// Renewals pass while the caller's other requests are over the rate limit. A batch is no way to
// the budget of renewals, and takes none.
func TestRenewalsPassTheRateLimit(t *testing.T) {
	limited, err := auth.NewLimited(tokenAuth(callers), 0.001, 2)
	if err != nil {
		t.Fatal(err)
	}
	served := httptest.NewServer(newTestServer(t, newNode(), Config{Auth: limited}))
	defer served.Close()
	const renewal = `{"consumers": ["c0000000-0000-4000-8000-000000000001"]}`
	batch := `{"calls": [{"method": "POST", "path": "/v1/holds/renew", "body": ` + renewal + `}]}`
	for _, c := range []struct {
		method, path, body string
		status             int
		has                string
	}{
		{"POST", "/v1/together", batch, 200, `"status":400`},
		{"GET", "/v1/holds", "", 200, ""},
		{"GET", "/v1/holds", "", 429, ""},
		{"POST", "/v1/together", batch, 429, ""},
		{"POST", "/v1/holds/renew", renewal, 200, "gone"},
	} {
		q := request(t, c.method, served.URL+c.path, strings.NewReader(c.body))
		q.Header.Set(auth.TokenHeader, "member")
		if resp, body := send(t, q); resp.StatusCode != c.status || !strings.Contains(string(body), c.has) {
			t.Errorf("%s %s: %d %s, want %d", c.method, c.path, resp.StatusCode, body, c.status)
		}
	}
}
