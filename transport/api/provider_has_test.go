package api

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/policy"
)

// A released client sends a fallback with each provider_has.
func TestFallbackOfProviderHasIsIgnored(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	doRequest(t, s, "POST", "/v1/providers", `{"name": "a"}`)
	const txn = `{"preconditions": [{"provider_has": {"provider": "a", "aggregates": [], "fallback": {"provider": "a", "generation": 7}}}],
		"ops": [{"add_traits": {"provider": "a", "traits": ["COMPUTE_NODE"]}}]}`
	if _, got := doRequest(t, s, "POST", "/v1/txn", txn); !strings.Contains(got, `"revision":2`) {
		t.Errorf("got %s, want revision 2", got)
	}
}

// Whether provider_has holds reveals a provider's contents, also in a transaction that is only supposed.
func TestWhatIfNeedsTheRightForProviderHas(t *testing.T) {
	l := newStoredLab(t)
	l.useSingleRights(l.node)
	query := func(preconditions string) string {
		return `{"by": ["project"], "after": {"preconditions": [` + preconditions + `], "ops": [` + claimOp(1, "other", oneCPU) + `]}}`
	}
	const has = `{"provider_has": {"provider": "box"}}`
	l.want(200, allRightsBut(), "POST /v1/usage", query(has))
	l.want(200, allRightsBut(policy.ReadProviders), "POST /v1/usage", query(""))
	if got := l.want(403, allRightsBut(policy.ReadProviders), "POST /v1/usage", query(has)); !strings.Contains(got, "provider_has") {
		t.Errorf("got %s, want an error about provider_has", got)
	}
}
