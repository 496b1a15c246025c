package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// hookedNode runs a hook after its first Choose.
type hookedNode struct {
	*storetest.Node
	happens func()
}

func (m *hookedNode) Choose(ctx context.Context, q cluster.SchedulingRequest) (fsm.Result, error) {
	r, err := m.Node.Choose(ctx, q)
	if happens := m.happens; happens != nil && err == nil && r.Refused != nil {
		m.happens = nil
		happens()
	}
	return r, err
}

// A client may hedge a slow request on another node. If the claim succeeds there, the first node must
// not report it as a conflict.
func TestClaimFoundByAnotherNode(t *testing.T) {
	node := &hookedNode{Node: newNode()}
	s := newTestServer(t, node, Config{})
	ask := func(id, path, body string) (int, string) {
		t.Helper()
		r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set(wire.HeaderRequestID, id)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	first, second := requestID(1000).String(), requestID(1001).String()
	const holder = "c0000000-0000-4000-8000-000000000001"
	find := `{"find": {"name": "job", "question": {"groups": [{"resources": {"PGPU": 1}}]}}}`
	for _, body := range []string{
		`{"ops": [{"populate": {"providers": [{"name": "host", "inventories": {"PGPU": {"total": 1}}}]}}]}`,
		`{"ops": [{"claim": {"consumers": [{"uuid": "` + holder + `", "allocations": [{"provider": "host", "resources": {"PGPU": 1}}]}]}}]}`,
	} {
		if code, text := ask(requestID(uint32(len(body))).String(), "/v1/txn", body); code != http.StatusOK {
			t.Fatalf("POST /v1/txn = %d %s; want 200", code, text)
		}
	}
	var other string
	node.happens = func() {
		if code, text := ask(second, "/v1/txn", `{"ops": [{"release": {"consumers": ["`+holder+`"]}}]}`); code != http.StatusOK {
			t.Errorf("releasing the holder = %d %s; want 200", code, text)
		}
		_, other = ask(first, "/v1/claims", find)
	}
	code, text := ask(first, "/v1/claims", find)
	if code != http.StatusOK || !strings.Contains(other, `"chosen"`) || !strings.Contains(text, `"chosen"`) {
		t.Errorf("by the other node: %s\nby the first: %d %s", other, code, text)
	}
}

// A Placement query ignores cordons, but only for those who may claim a cordoned provider.
func TestOnlyAdministratorsQueryFindsCordonedProvider(t *testing.T) {
	l := newStoredLab(t)
	l.apply(tree.CordonProvider{Provider: tree.ByName("box")})
	const body = `{"find": {"question": {"query": "resources=VCPU:1", "below": %q}, "for_seconds": 600}}`
	for token, status := range map[string]int{"olga": 200, "ann": 409, "bob": 409} {
		l.want(status, token, "POST /v1/claims", fmt.Sprintf(body, "box"))
		l.want(200, token, "POST /v1/claims", fmt.Sprintf(body, "other"))
	}
}

// A claim's names mean what the last acknowledged change has made of them, although the node's own state is older.
func TestClaimFoundUsesCurrentNames(t *testing.T) {
	swap := []tree.Op{
		tree.RenameProvider{Provider: tree.ByName("other"), NewName: "retired"},
		tree.RenameProvider{Provider: tree.ByName("box"), NewName: "other"},
	}
	for _, c := range []struct {
		below, class string
		status       int
		want         string
	}{
		{"other", "VCPU", 200, `"box_NUMA0"`},
		{"other", "PGPU", 200, `"box_gpu`}, // the former provider of that name has none
		{"retired", "VCPU", 200, `"retired"`},
		{"box", "VCPU", 404, "provider_not_found"},
		{"box_NUMA0", "VCPU", 200, `"box_NUMA0"`},
	} {
		l := newStoredLab(t)
		l.node.Behind = 2
		l.apply(swap...)
		got := l.want(c.status, "olga", "POST /v1/claims", fmt.Sprintf(`{"find": {"question": {"below": %q, "groups": [{"resources": {%q: 1}}]}}}`, c.below, c.class))
		if !strings.Contains(got, c.want) {
			t.Errorf("%s below %s: got %s, want it to contain %s", c.class, c.below, got, c.want)
		}
	}
}

// A refusal repeats the last explanation only for the same question, state and right to see holders.
func TestRepeatedRefusalsAreExplained(t *testing.T) {
	l := newStoredLab(t)
	claim := func(status int, token, name string, vcpus int) string {
		t.Helper()
		return l.want(status, token, "POST /v1/claims",
			fmt.Sprintf(`{"find": {"name": %q, "for_seconds": 60, "question": {"below": "other", "groups": [{"resources": {"VCPU": %d}}]}}}`, name, vcpus))
	}
	wantText := func(got, text string, present bool) {
		t.Helper()
		if strings.Contains(got, text) != present {
			t.Errorf("got %s, want %s present = %v", got, text, present)
		}
	}
	claim(200, "olga", "first", 4)
	for range 2 {
		wantText(claim(409, "olga", "late", 5), `"first"`, true)
	}
	wantText(claim(409, "bob", "late", 5), `"first"`, false)
	wantText(claim(409, "olga", "late", 5), `"amount":5`, true)
	wantText(claim(409, "olga", "late", 6), `"amount":6`, true)
	claim(200, "olga", "second", 1)
	wantText(claim(409, "olga", "late", 6), `"second"`, true)
}
