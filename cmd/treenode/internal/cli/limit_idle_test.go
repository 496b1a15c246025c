package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestIdleLimitOnOldNodeAsksForUpgrade(t *testing.T) {
	n := furnished(t)
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			store.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"error": {"kind": "rejected", "code": "resource_class_not_found", "value": "idle", "message": "no resource class"}}`)
	})
	errs := fails(t, n, cmdutil.ExitRejected, "limit", "set", "--every-user", "idle=2h")
	if !strings.Contains(errs, "upgrade all members") || strings.Contains(errs, "CUSTOM_IDLE") {
		t.Errorf("got %q, want the advice to upgrade, and none to create a class", errs)
	}
}
