package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestNamesThatDifferOnlyInCase(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	aggregate := func(n int, name string) string {
		return fmt.Sprintf(`{"name_aggregate":{"aggregate":"c0ffee00-0000-4000-8000-00000000000%d","name":%q}}`, n, name)
	}
	provider := func(name string) string { return fmt.Sprintf(`{"create_provider":{"name":%q}}`, name) }
	for _, step := range []struct {
		name, mode, ops, refusal string
	}{
		{"first names", wire.NamesDistinct, aggregate(1, "labs") + "," + provider("gpu-1"), ""},
		{"an aggregate", wire.NamesDistinct, aggregate(2, "LABS"), "upper and lower case"},
		{"a provider", wire.NamesDistinct, provider("gPU-1"), ""},
		{"two new aggregates", wire.NamesDistinct, aggregate(3, "Äb") + "," + aggregate(4, "äB"), "look the same"},
		{"two new providers", wire.NamesDistinct, provider("enp1s0") + "," + provider("enP1s0"), ""},
		{"a name that is kept", wire.NamesDistinct, aggregate(1, "labs") + "," + aggregate(2, "LABS"), "upper and lower case"},
		{"another aggregate", wire.NamesDistinct, aggregate(3, "zone"), ""},
		{"a name that is freed", wire.NamesDistinct, aggregate(3, "old-zone") + "," + aggregate(4, "Zone"), ""},
		{"another kind", wire.NamesDistinct, provider("LABS"), ""},
		{"a change of case", wire.NamesDistinct, aggregate(1, "Labs") + `,{"rename_provider":{"provider":"gpu-1","name":"GPU-1"}}`, ""},
		{"without the header", "", aggregate(2, "LABS"), ""},
		{"stored look-alikes", wire.NamesDistinct, aggregate(1, "Labs") + "," + aggregate(2, "LABS"), ""},
	} {
		status, body := doRequest(t, s, http.MethodPost, "/v1/txn", `{"ops":[`+step.ops+`]}`, wire.HeaderNames, step.mode)
		if accepted := status == http.StatusOK; accepted != (step.refusal == "") || !strings.Contains(body, step.refusal) {
			t.Errorf("%s: got %d %s, want the refusal %q", step.name, status, body, step.refusal)
		}
	}
}
