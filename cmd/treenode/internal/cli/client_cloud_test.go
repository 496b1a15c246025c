package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/transport/wire"
)

// withKeystone starts a cluster that accepts one token, and a Keystone that issues it and lists the
// cluster in its catalog.
func withKeystone(t *testing.T) (n *clienttest.Store, logins *atomic.Int64) {
	t.Helper()
	n, logins = clienttest.New(t), &atomic.Int64{}
	keystone := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		switch {
		case r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v3/role"):
			_, _ = fmt.Fprintf(w, `{"roles":[{"id":%q}],"role_assignments":[%s]}`, r.URL.Query().Get("name"), map[string]string{
				"admin": `{"user":{"id":"1","name":"nova"},"scope":{"project":{"id":"s","name":"service"}}}`,
			}[r.URL.Query().Get("role.id")])
		case err != nil || r.URL.Path != "/v3/auth/tokens" || !strings.Contains(string(body), "s3cret"):
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"error":{"message":"The request you have made requires authentication."}}`)
		default:
			logins.Add(1)
			w.Header().Set("X-Subject-Token", "t0ken")
			w.WriteHeader(http.StatusCreated)
			_, _ = fmt.Fprintf(w, `{"token":{"catalog":[{"type":"placement","endpoints":[{"interface":"public","url":%q}]}]}}`, n.URL+"/placement")
		}
	}))
	t.Cleanup(keystone.Close)
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Auth-Token") == "t0ken" {
			r.Header.Set("X-Auth-Token", "admin")
			store.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Www-Authenticate", `Keystone uri="`+keystone.URL+`"`)
		w.WriteHeader(http.StatusUnauthorized)
		_ = json.NewEncoder(w).Encode(wire.ErrorBody{Error: &wire.Error{Kind: wire.Rejected, Code: wire.CodeUnauthenticated, Message: "who are you?"}})
	})
	t.Setenv("OS_AUTH_URL", keystone.URL)
	t.Setenv("OS_USERNAME", "me")
	t.Setenv("OS_PASSWORD", "s3cret")
	t.Setenv("OS_PROJECT_NAME", "p")
	return n, logins
}

// The OS_* variables provide both token and endpoint, and a request body is resent with the token.
func TestOpenStackVariables(t *testing.T) {
	n, logins := withKeystone(t)
	for _, args := range [][]string{
		{"provider", "create", "host", "--endpoint", n.URL}, {"provider", "create", "guest", "--parent", "host"}, {"provider", "list", "-o", "json"},
	} {
		logins.Store(0)
		out, errs, code := run(t, "", args...)
		if code != cmdutil.ExitOK || errs != "" || logins.Load() != 1 {
			t.Errorf("%q: exit code %d, %d logins\n%s%s", args, code, logins.Load(), out, errs)
		}
		if args[1] == "list" && !strings.Contains(out, `"guest"`) {
			t.Errorf("%q printed %s, want \"guest\" in it", args, out)
		}
	}
	if out, errs, _ := run(t, "", "doctor", "--timeout", "1m"); !strings.Contains(out, "openstack role add --project service --user nova service") {
		t.Errorf("the doctor does not say that Nova's user lacks a role:\n%s%s", out, errs)
	}
	// treenode's own settings take precedence.
	t.Setenv(cmdutil.TokenVariable, "t0ken")
	logins.Store(0)
	if succeed(t, n, "provider", "list"); logins.Load() != 0 {
		t.Error("Keystone was asked, though there is a token")
	}
	t.Setenv(cmdutil.TokenVariable, "an0ther")
	if errs := fails(t, n, cmdutil.ExitRejected, "provider", "list"); !strings.Contains(errs, "--token-file") || logins.Load() != 0 {
		t.Errorf("%d logins, %s", logins.Load(), errs)
	}
}

// If the configured cloud fails, a mutation aborts and a read warns about its fallback. The test
// only checks the choice; it sends nothing to an endpoint.
func TestNoFallBackToAnotherCluster(t *testing.T) {
	withKeystone(t)
	choose := func(line string) (endpoints []string, errs string, err error) {
		cmd, _, err := newRoot().Find(strings.Fields(line))
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		cmd.SetErr(&out)
		cmd.SetContext(t.Context())
		if err := cmd.ParseFlags(nil); err != nil {
			t.Fatal(err)
		}
		c, err := remote.CloudFromFlags(cmd)
		if err != nil {
			t.Fatal(err)
		}
		endpoints, err = c.Find(cmd.Context(), 5*time.Second, []string{"other:1"})
		return endpoints, out.String(), err
	}
	for wrong, names := range map[string]string{
		"OS_CACERT=/none/ca.pem": "OS_CACERT", "OS_PASSWORD=": "OS_PASSWORD", "OS_PASSWORD=wr0ng": "401", "OS_REGION_NAME=nowhere": "region nowhere",
		"OS_AUTH_URL=http://" + closedEndpoint(t): "refused", "OS_CLOUD=none": `cloud "none"`,
	} {
		t.Run(wrong, func(t *testing.T) {
			name, value, _ := strings.Cut(wrong, "=")
			t.Setenv(name, value)
			for _, line := range []string{"provider create", "apply", "cluster remove", "agent"} {
				if endpoints, _, err := choose(line); err == nil || !strings.Contains(err.Error(), "--endpoint") || !strings.Contains(err.Error(), names) {
					t.Errorf("%s goes to %q, %v", line, endpoints, err)
				}
			}
			endpoints, errs, err := choose("provider list")
			if err != nil || len(endpoints) != 1 || endpoints[0] != "other:1" || !strings.HasPrefix(errs, "using other:1") || !strings.Contains(errs, names) {
				t.Errorf("a read goes to %q, %v and says %s", endpoints, err, errs)
			}
		})
	}
}

// import finds its source through the same variables, and warns that Nova's user may not reshape.
func TestImportWarnsOfMissingNovaRole(t *testing.T) {
	from, _ := withKeystone(t)
	succeed(t, from, "provider", "create", "host")
	to := clienttest.New(t)
	to.Node.Cluster = "c2"
	if out := succeed(t, to, "import"); !strings.Contains(out, "openstack role add --project service --user nova service") {
		t.Errorf("import printed\n%s\nwant the command that gives nova the role service", out)
	}
	if out := succeed(t, to, "provider", "list"); !strings.Contains(out, "host") {
		t.Errorf("got the providers\n%s\nwant the imported host", out)
	}
}

// An authentication error explains how to provide a token, and why there is none.
func TestUnauthenticatedHint(t *testing.T) {
	n, _ := withKeystone(t)
	t.Setenv("OS_PASSWORD", "wr0ng")
	if errs := fails(t, n, cmdutil.ExitRejected, "provider", "list"); !strings.Contains(errs, "401 Unauthorized: The request you have made") || strings.Contains(errs, "wr0ng") {
		t.Errorf("got error %q, want Keystone's 401 message without the password", errs)
	}
	t.Setenv("OS_PASSWORD", "")
	if errs := fails(t, n, cmdutil.ExitRejected, "provider", "list"); !strings.Contains(errs, "OS_PASSWORD is needed") {
		t.Errorf("got error %q, want it to ask for OS_PASSWORD", errs)
	}
	t.Setenv("OS_AUTH_URL", "")
	if errs := fails(t, n, cmdutil.ExitRejected, "provider", "list"); !strings.Contains(errs, "--os-cloud") {
		t.Errorf("got error %q, want it to suggest --os-cloud", errs)
	}
	if errs := fails(t, n, cmdutil.ExitUsage, "provider", "list", "--os-cloud", "none"); !strings.Contains(errs, "os-cloud: ") {
		t.Errorf("got error %q, want one about the option os-cloud", errs)
	}
}

// Keystone is not contacted if the cluster requires no token.
func TestKeystoneUnusedWithoutAuth(t *testing.T) {
	n, logins := withKeystone(t)
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Auth-Token") != "" {
			t.Error("a token was sent")
		}
		store.ServeHTTP(w, r)
	})
	succeed(t, n, "provider", "list")
	t.Setenv("OS_PASSWORD", "")
	succeed(t, n, "provider", "list")
	if logins.Load() != 0 {
		t.Errorf("%d logins", logins.Load())
	}
}

// The request that asks for a token was not applied, so it leaves no doubt about the outcome.
func TestForbiddenWriteAfterKeystoneLogin(t *testing.T) {
	n, _ := withKeystone(t)
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodGet:
			store.ServeHTTP(w, r)
		case r.Header.Get("X-Auth-Token") == "":
			w.Header().Set("Www-Authenticate", `Keystone uri="http://keystone.invalid"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"error": {"kind": "rejected", "code": "forbidden", "message": "the policy forbids it"}}`)
		}
	})
	fails(t, n, cmdutil.ExitRejected, "provider", "create", "host")
}

func TestKeystoneLoginIsNotReportedAsRedirect(t *testing.T) {
	n, _ := withKeystone(t)
	n.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Auth-Token") == "" {
			w.Header().Set("Www-Authenticate", `Keystone uri="http://keystone.invalid"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		http.NotFound(w, r)
	})
	_, got, _ := run(t, "", "provider", "list", "--endpoint", n.URL)
	if !strings.Contains(got, "404") || strings.Contains(got, "redirect") {
		t.Errorf("got %q, want status 404 without a redirect", got)
	}
}
