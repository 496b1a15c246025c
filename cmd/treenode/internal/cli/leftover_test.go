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
	"github.com/treenode/treenode/client/login"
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
	const unreachable, failing = "127.0.0.1:1", "failing" // in place of a listedID
	for i, c := range []struct {
		name, listedID string // listedID is the ID of the cluster in the cloud's catalog
		env            map[string]string
		flags, want    string // want is empty if the change is made
	}{
		{"another cloud", "staging", nil, "--os-cloud c", "TREENODE_ENDPOINTS names another cluster"},
		{"another cloud, singular", "staging", map[string]string{"TREENODE_ENDPOINT": production.URL}, "--os-cloud c", "TREENODE_ENDPOINT names another cluster"},
		{"another openrc", "production", map[string]string{"OS_AUTH_URL": "http://127.0.0.1:1"}, "--os-cloud c", "OS_AUTH_URL"},
		{"two variables", "", map[string]string{"TREENODE_ENDPOINT": production.URL, "TREENODE_ENDPOINTS": "127.0.0.1:1"}, "", "Unset one of them"},
		{"an unreachable cloud", unreachable, nil, "--os-cloud c", "does not respond"},
		{"a load balancer without servers", failing, nil, "--os-cloud c", "does not respond"},
		{"an unreachable node of the variable", unreachable, map[string]string{"TREENODE_ENDPOINTS": production.URL + "," + unreachable}, "--os-cloud c", ""},
		{"the cloud's load balancer", "production", nil, "--os-cloud c", ""},
		{"the cloud's old Placement", "", nil, "--os-cloud c", ""},
		{"a typed endpoint", "staging", nil, "--os-cloud c --endpoint " + production.URL, ""},
		{"two variables that agree", "", map[string]string{"TREENODE_ENDPOINT": strings.TrimPrefix(production.URL, "http://")}, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if c.listedID == failing && r.URL.Path == "/readyz" {
					w.WriteHeader(http.StatusBadGateway)
					return
				}
				if c.listedID == unreachable {
					r.Host = unreachable
				}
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
			switch c.want {
			case "":
				wantCode = cmdutil.ExitOK
			case "does not respond":
				wantCode = cmdutil.ExitNotApplied
			}
			for _, command := range []string{fmt.Sprintf("provider create host-%d ", i), "cancel --mine "} {
				if _, errs, code := run(t, "", strings.Fields(command+c.flags)...); code != wantCode || !strings.Contains(errs, c.want) {
					t.Errorf("%s: got exit code %d and %q, want %d and %q", command, code, errs, wantCode, c.want)
				}
			}
		})
	}
}

// The status of a login is how a user finds a leftover variable.
func TestLoginStatusNamesALeftoverVariable(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	if err := (login.Login{Endpoints: []string{clienttest.New(t).URL}, User: "ann", Token: "ann"}).Save(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TREENODE_ENDPOINTS", "127.0.0.1:1")
	if out, errs, code := run(t, "", "login", "--status"); code != cmdutil.ExitOK || !strings.Contains(out+errs, "TREENODE_ENDPOINTS") {
		t.Errorf("got exit code %d and %q, want 0 and the variable's name", code, out+errs)
	}
}
