package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestEndpointWithPathIsNamedAsTheCause(t *testing.T) {
	n := furnished(t)
	for endpoint, want := range map[string]string{
		n.URL + "/v1":  "remove /v1 from its end",
		n.URL + "/ui/": "remove /ui from its end",
	} {
		for _, command := range []string{"status", "jobs", "health", "doctor", "tree", "provider create x"} {
			_, errs, code := run(t, "", append(strings.Fields(command), "--endpoint", endpoint)...)
			if code == cmdutil.ExitOK || !strings.Contains(errs, want) || strings.Contains(errs, "upgrade") {
				t.Errorf("%s at %s: got the exit code %d and %q, want a failure with %q", command, endpoint, code, errs, want)
			}
		}
	}
}

func TestOneEndpointWithPathAmongOthers(t *testing.T) {
	n := furnished(t)
	_, errs, _ := run(t, "", "status", "--endpoint", n.URL+"/v1,"+n.URL)
	if want := "remove /v1 from its end"; !strings.Contains(errs, want) {
		t.Errorf("got %q, want %q", errs, want)
	}
}

// A proxy may serve a node below /v1, and need not pass on /readyz.
func TestWorkingEndpointWithPathIsNotBlamed(t *testing.T) {
	routes := http.NewServeMux()
	routes.Handle("/v1/v1/", http.StripPrefix("/v1", furnished(t)))
	proxy := httptest.NewServer(routes)
	defer proxy.Close()
	if _, errs, code := run(t, "", "provider", "show", "node1", "--endpoint", proxy.URL+"/v1"); code != cmdutil.ExitOK || errs != "" {
		t.Errorf("got the exit code %d and %q, want success", code, errs)
	}
	_, errs, _ := run(t, "", "provider", "show", "missing", "--endpoint", proxy.URL+"/v1")
	if want := "provider_not_found"; !strings.Contains(errs, want) {
		t.Errorf("got %q, want %q", errs, want)
	}
	_, errs, _ = run(t, "", "find", "VCPU=x", "--endpoint", proxy.URL+"/v1")
	if want := "VCPU"; !strings.Contains(errs, want) {
		t.Errorf("got %q, want the error in the amount of %s", errs, want)
	}
}
