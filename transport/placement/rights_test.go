package placement

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/policy"
)

// statusFor sends a request without a body as a user of the project demo.
func statusFor(t *testing.T, h http.Handler, roles, method, path string) int {
	t.Helper()
	r, w := httptest.NewRequestWithContext(t.Context(), method, path, nil), httptest.NewRecorder()
	r.Header = http.Header{"X-Auth-Token": {"jane:demo"}, "X-Roles": {roles}, "Openstack-Api-Version": {"placement 1.39"}, "Content-Type": {"application/json"}}
	h.ServeHTTP(w, r)
	return w.Code
}

// ruleOf returns the name that OpenStack gives to the rule of a route.
func ruleOf(r *route) string {
	irregular := map[string]string{
		"GET /resource_providers/{uuid}/usages": "resource_providers:usages",
		"GET /allocations/{consumer}":           "allocations:list",
		"POST /allocations":                     "allocations:manage",
		"GET /usages":                           "usages",
		"POST /reshaper":                        "reshaper:reshape",
	}
	if name, ok := irregular[r.name]; ok {
		return "placement:" + name
	}
	verb := map[string]string{"GET": "list", "POST": "create", "PUT": "update", "DELETE": "delete"}[r.method]
	if verb == "list" && strings.HasSuffix(r.path, "}") {
		verb = "show"
	}
	nouns := slices.DeleteFunc(strings.Split(r.path, "/"), func(s string) bool { return s == "" || s[0] == '{' })
	return "placement:" + strings.Join(nouns, ":") + ":" + verb
}

// Most rules have the same default, so only a policy file shows a route that asks the wrong one.
func TestRouteNeedsExactlyItsRule(t *testing.T) {
	var file strings.Builder
	for _, action := range policy.Actions() {
		file.WriteString(action + ": 'role:" + action + "'\n")
	}
	rules, err := policy.New(policy.Secure, []byte(file.String()))
	if err != nil {
		t.Fatal(err)
	}
	h, err := New(storetest.New(), Config{Policy: rules})
	if err != nil {
		t.Fatal(err)
	}
	variable := regexp.MustCompile(`\{\w+\}`)
	for i := range routes {
		r := &routes[i]
		if r.path == "/" {
			continue
		}
		rule, path := ruleOf(r), variable.ReplaceAllString(r.path, "x")
		others := slices.DeleteFunc(policy.Actions(), func(action string) bool { return action == rule })
		if got := statusFor(t, h, strings.Join(others, ","), r.method, path); got != http.StatusForbidden {
			t.Errorf("%s with every rule but %s: got %d, want 403", r.name, rule, got)
		}
		if got := statusFor(t, h, rule, r.method, path); got == http.StatusForbidden {
			t.Errorf("%s with only %s: got 403, want the caller to be admitted", r.name, rule)
		}
	}
}

// The policy and the handler must take the same project from the query.
func TestReaderSeesOnlyUsagesOfOwnProject(t *testing.T) {
	h, err := New(storetest.New(), Config{})
	if err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]int{
		"project_id=demo":                            200,
		"project_id=other":                           403,
		"user_id=jane":                               403,
		"project_id=other&user_id=demo":              403,
		"project_id=other&project_id=demo":           200,
		"project_id=demo&project_id=other":           403,
		"project_id=demo&user_id=u;project_id=other": 403,
		"project_id=demo&project%5Fid=other":         403,
	} {
		if got := statusFor(t, h, "reader", "GET", "/usages?"+query); got != want {
			t.Errorf("%s: got %d, want %d", query, got, want)
		}
	}
}
