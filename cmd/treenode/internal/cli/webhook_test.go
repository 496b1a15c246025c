package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

func TestWebhookTestNamesAMemberWhoseAddressAnotherServiceHas(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(wire.Cluster{Members: []wire.Member{{ID: "n3", API: other.URL}}}); err != nil {
			t.Error(err)
		}
	}))
	defer node.Close()
	out, errs, code := run(t, "", "cluster", "test-webhook", "--endpoint", node.URL)
	if code != cmdutil.ExitFailure || !strings.Contains(out, "n3") || !strings.Contains(out, "status 404") {
		t.Errorf("got exit code %d and\n%s%s\nwant %d and a row for n3 with its status", code, out, errs, cmdutil.ExitFailure)
	}
}
