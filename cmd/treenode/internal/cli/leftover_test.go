package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

// No change goes to a cluster that only a leftover variable names.
func TestLeftoverVariableNamesAnotherCluster(t *testing.T) {
	production := clienttest.New(t)
	production.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			w.Header().Set(wire.HeaderCluster, "production")
			return
		}
		store.ServeHTTP(w, r)
	})
	for i, c := range []struct {
		name, listedID string // listedID is the ID of the cluster in the cloud's catalog
		env            map[string]string
		flags, want    string // want is empty if the change is made
	}{
		{"another cloud", "staging", nil, "--os-cloud c", "TREENODE_ENDPOINTS names another cluster"},
		{"another cloud, singular", "staging", map[string]string{"TREENODE_ENDPOINT": production.URL}, "--os-cloud c", "TREENODE_ENDPOINT names another cluster"},
		{"another openrc", "production", map[string]string{"OS_AUTH_URL": "http://127.0.0.1:1"}, "--os-cloud c", "OS_AUTH_URL"},
		{"two variables", "", map[string]string{"TREENODE_ENDPOINT": production.URL, "TREENODE_ENDPOINTS": "127.0.0.1:1"}, "", "Unset one of them"},
		{"the cloud's load balancer", "production", nil, "--os-cloud c", ""},
		{"the cloud's old Placement", "", nil, "--os-cloud c", ""},
		{"a typed endpoint", "staging", nil, "--os-cloud c --endpoint " + production.URL, ""},
		{"two variables that agree", "", map[string]string{"TREENODE_ENDPOINT": strings.TrimPrefix(production.URL, "http://")}, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set(wire.HeaderCluster, c.listedID)
				w.Header().Set("X-Subject-Token", "admin")
				fmt.Fprintf(w, `{"token":{"catalog":[{"type":"placement","endpoints":[{"interface":"public","url":"http://%s/placement"}]}]}}`, r.Host)
			}))
			defer cloud.Close()
			file := filepath.Join(t.TempDir(), "clouds.yaml")
			if err := os.WriteFile(file, []byte("clouds: {other: {}, c: {auth: {auth_url: '"+cloud.URL+"', user_id: u, password: p}}}"), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv("OS_CLIENT_CONFIG_FILE", file)
			t.Setenv("TREENODE_ENDPOINTS", production.URL)
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			wantCode := cmdutil.ExitUsage
			if c.want == "" {
				wantCode = cmdutil.ExitOK
			}
			for _, command := range []string{fmt.Sprintf("provider create host-%d ", i), "cancel --mine "} {
				if _, errs, code := run(t, "", strings.Fields(command+c.flags)...); code != wantCode || !strings.Contains(errs, c.want) {
					t.Errorf("%s: got exit code %d and %q, want %d and %q", command, code, errs, wantCode, c.want)
				}
			}
		})
	}
}
