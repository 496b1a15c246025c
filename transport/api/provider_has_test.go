package api

import (
	"strings"
	"testing"
)

// The previous release's client sends a fallback with each provider_has.
func TestFallbackOfProviderHasIsIgnored(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	doRequest(t, s, "POST", "/v1/providers", `{"name": "a"}`)
	const txn = `{"preconditions": [{"provider_has": {"provider": "a", "aggregates": [], "fallback": {"provider": "a", "generation": 7}}}],
		"ops": [{"add_traits": {"provider": "a", "traits": ["COMPUTE_NODE"]}}]}`
	if _, got := doRequest(t, s, "POST", "/v1/txn", txn); !strings.Contains(got, `"revision":2`) {
		t.Errorf("got %s, want revision 2", got)
	}
}
