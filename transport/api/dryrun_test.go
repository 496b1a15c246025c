package api

import (
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// doRequest sends one request and returns the status and body.
func doRequest(t *testing.T, s *server, method, path, body string, header ...string) (int, string) {
	t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	out := httptest.NewRecorder()
	s.ServeHTTP(out, r)
	return out.Code, out.Body.String()
}

// A dry run reports the outcome, including rejections, and changes nothing.
func TestDryRun(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	create := `{"name": "rack"}`
	result := func(status int, body string) (r wire.Result) {
		t.Helper()
		if err := json.Unmarshal([]byte(body), &r); err != nil || status >= 300 {
			t.Fatalf("got %d %s; want success with a result", status, body)
		}
		return r
	}
	would := result(doRequest(t, s, "POST", "/v1/providers?dry_run=true", create))
	if !would.DryRun || len(would.Changes) != 1 || would.Changes[0].After != "rack" {
		t.Errorf("dry run = %+v; want DryRun, and 1 change that names rack", would)
	}
	if status, _ := doRequest(t, s, "GET", "/v1/providers/rack", ""); status != 404 {
		t.Errorf("it is there: %d", status)
	}
	did := result(doRequest(t, s, "POST", "/v1/providers?changes=true", create))
	if did.DryRun || !slices.Equal(did.Changes, []wire.Change{{Kind: "provider", Provider: did.Created[0], Name: "rack", Field: "name", After: "rack"}}) {
		t.Errorf("result = %+v; want no DryRun, and only the change that names the new provider rack", did)
	}
	if plain := result(doRequest(t, s, "POST", "/v1/providers", `{"name": "other"}`)); plain.Changes != nil {
		t.Errorf("nobody asked for changes: %+v", plain)
	}
	if status, body := doRequest(t, s, "POST", "/v1/providers?dry_run=true", create); status != 409 || !strings.Contains(body, "duplicate_name") {
		t.Errorf("dry run of a duplicate = %d %s; want 409 duplicate_name", status, body)
	}
	if status, body := doRequest(t, s, "POST", "/v1/providers?dry_run=maybe", create); status != 400 || !strings.Contains(body, `"field":"dry_run"`) {
		t.Errorf("dry_run=maybe: got %d %s; want 400 for the field dry_run", status, body)
	}
}

// JSON lines and server-sent events carry the same changes, limited to what the caller may see.
func TestWatchFormats(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	for _, name := range []string{"a", "b"} {
		if status, body := doRequest(t, s, "POST", "/v1/providers", `{"name": "`+name+`"}`); status != 201 {
			t.Fatalf("POST /v1/providers = %d %s; want 201", status, body)
		}
	}
	status, lines := doRequest(t, s, "GET", "/v1/watch?after=1", "")
	if status != 200 || strings.Count(lines, "\n") != 2 {
		t.Errorf("got %d\n%s\nwant 200 with two lines", status, lines)
	}
	if !strings.HasPrefix(lines, `{"cursor":"c1:1"}`) {
		t.Errorf("got\n%s\nwant the mark c1:1 first", lines)
	}
	if !strings.Contains(lines, `{"cursor":"c1:2","change":{`) || !strings.Contains(lines, `"after":"b"`) {
		t.Errorf("got\n%s\nwant the change c1:2 that creates b", lines)
	}
	_, events := doRequest(t, s, "GET", "/v1/watch", "", "Accept", "text/event-stream", "Last-Event-Id", "c1:1")
	if !strings.HasPrefix(events, "id: c1:1\nevent: mark\ndata: {") || !strings.Contains(events, "\n\nid: c1:2\nevent: change\ndata: {") {
		t.Errorf("got\n%s\nwant the events mark c1:1 and change c1:2", events)
	}
	if _, resumed := doRequest(t, s, "GET", "/v1/watch?after=0", "", "Accept", "text/event-stream", "Last-Event-Id", "c1:1"); resumed != events {
		t.Errorf("with after and Last-Event-Id, got\n%s\nwant\n%s", resumed, events)
	}
	for query, want := range map[string]string{
		"after=other:1": "changes_gone", "after=x": "invalid", "below=nowhere": "provider_not_found", "consumer=x": "invalid",
	} {
		if status, body := doRequest(t, s, "GET", "/v1/watch?"+query, ""); status < 400 || !strings.Contains(body, want) {
			t.Errorf("%s: got %d %s; want the error %s", query, status, body, want)
		}
	}
}

// A caller who may write but not read claims learns nothing about them from dry runs or deletions.
func TestChangesRequireReadAccess(t *testing.T) {
	p, err := policy.New(policy.Secure, []byte(policy.ReadConsumers+": 'role:admin'"))
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(t, newNode(), Config{Auth: testIdentities, Policy: p})
	const consumer = "/v1/consumers/6f9619ff-8b86-4011-b42d-00c04fc964ff"
	for _, c := range []struct{ method, path, body string }{
		{"POST", "/v1/providers", `{"name": "host"}`},
		{"PUT", "/v1/providers/host/inventories", `{"inventories": {"VCPU": {"total": 8}}}`},
		{"PUT", consumer, `{"project": "secret", "allocations": [{"provider": "host", "resources": {"VCPU": 2}}]}`},
	} {
		if status, body := doRequest(t, s, c.method, c.path, c.body, auth.TokenHeader, "admin"); status >= 300 {
			t.Fatalf("%s %s = %d %s; want success", c.method, c.path, status, body)
		}
	}
	for _, c := range []struct {
		consumers, query string
		sees             bool
	}{{"service", "?dry_run=true", false}, {"admin", "?dry_run=true", true}, {"service", "?changes=true", false}} {
		status, body := doRequest(t, s, "DELETE", consumer+c.query, "", auth.TokenHeader, c.consumers)
		if status != 200 || strings.Contains(body, "secret") != c.sees || strings.Contains(body, `"before":"2"`) != c.sees {
			t.Errorf("DELETE%s as %s = %d %s; want 200, with project and amount shown = %t", c.query, c.consumers, status, body, c.sees)
		}
	}
}
