package placement

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// rejectingNode rejects or fails every write once rejection or err is set.
type rejectingNode struct {
	*storetest.Node
	rejection *tree.Error
	err       error
	calls     int
}

func (r *rejectingNode) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if r.rejection != nil || r.err != nil {
		r.calls++
		return fsm.Result{Refused: r.rejection}, r.err
	}
	return r.Node.Propose(ctx, c)
}

// writes has, for each route that writes, a request that reaches the log in the
// state that TestRejectionMapping prepares.
var writes = map[string]struct{ path, body string }{
	"POST /resource_classes":                      {"", `{"name":"CUSTOM_NEW"}`},
	"PUT /resource_classes/{name}":                {"/resource_classes/CUSTOM_NEW", ""},
	"DELETE /resource_classes/{name}":             {"/resource_classes/CUSTOM_C", ""},
	"POST /resource_providers":                    {"", `{"name":"new"}`},
	"PUT /resource_providers/{uuid}":              {"/resource_providers/" + uuid1, `{"name":"renamed"}`},
	"DELETE /resource_providers/{uuid}":           {"/resource_providers/" + uuid1, ""},
	"POST /resource_providers/{uuid}/inventories": {"/resource_providers/" + uuid1 + "/inventories", `{"resource_class":"DISK_GB","total":1}`},
	"PUT /resource_providers/{uuid}/inventories": {
		"/resource_providers/" + uuid1 + "/inventories", `{"resource_provider_generation":%d,"inventories":{"VCPU":{"total":5},"MEMORY_MB":{"total":1}}}`,
	},
	"DELETE /resource_providers/{uuid}/inventories":         {"/resource_providers/" + uuid2 + "/inventories", ""},
	"PUT /resource_providers/{uuid}/inventories/{class}":    {"/resource_providers/" + uuid1 + "/inventories/VCPU", `{"resource_provider_generation":%d,"total":5}`},
	"DELETE /resource_providers/{uuid}/inventories/{class}": {"/resource_providers/" + uuid1 + "/inventories/MEMORY_MB", ""},
	"PUT /resource_providers/{uuid}/aggregates":             {"/resource_providers/" + uuid1 + "/aggregates", `{"resource_provider_generation":%d,"aggregates":["` + uuid2 + `"]}`},
	"PUT /resource_providers/{uuid}/traits":                 {"/resource_providers/" + uuid1 + "/traits", `{"resource_provider_generation":%d,"traits":["HW_CPU_X86_VMX"]}`},
	"DELETE /resource_providers/{uuid}/traits":              {"/resource_providers/" + uuid1 + "/traits", ""},
	"PUT /traits/{name}":                                    {"/traits/CUSTOM_NEW", ""},
	"DELETE /traits/{name}":                                 {"/traits/CUSTOM_T", ""},
	"POST /allocations":                                     {"", `{"` + uuid2 + `":` + claimOf("null") + `}`},
	"PUT /allocations/{consumer}":                           {"/allocations/" + uuid2, claimOf("null")},
	"DELETE /allocations/{consumer}":                        {"/allocations/" + uuid3, ""},
	"POST /reshaper":                                        {"", `{"inventories":{"` + uuid2 + `":{"resource_provider_generation":0,"inventories":{"VCPU":{"total":1}}}},"allocations":{"` + uuid2 + `":` + claimOf("null") + `}}`},
}

func claimOf(generation string) string {
	return `{"allocations":{"` + uuid1 + `":{"resources":{"VCPU":1}}},"project_id":"p","user_id":"u","consumer_type":"T","consumer_generation":` + generation + `}`
}

// allowedStatuses returns the statuses that correctly describe a rejection: 400
// only if the client is at fault, 404 only if something does not exist, and so on.
func allowedStatuses(c tree.Code) []int {
	switch name := c.String(); {
	case c == tree.CodeTokenRevoked:
		return []int{http.StatusUnauthorized}
	case strings.HasPrefix(name, "request_id_"), c == tree.CodeGivenUp, c == tree.CodeAccountChanged:
		return []int{http.StatusServiceUnavailable}
	case strings.HasSuffix(name, "_not_found"): // missing in the path, in the body, or as an inventory
		return []int{http.StatusNotFound, http.StatusBadRequest, http.StatusConflict}
	case name == "invalid", name == "loop", name == "orphan":
		return []int{http.StatusBadRequest}
	case name == "internal":
		return []int{http.StatusInternalServerError}
	}
	return []int{http.StatusConflict}
}

// On every route, every rejection by the state machine and every cluster failure
// maps to an appropriate status.
func TestRejectionMapping(t *testing.T) {
	node := &rejectingNode{Node: storetest.New()}
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	do := func(method, path, body string) (*http.Response, string) {
		return send(t, method, url+path, "1.39", body)
	}
	for _, r := range [][3]string{
		{"POST", "/resource_providers", `{"name":"a","uuid":"` + uuid1 + `"}`}, {"POST", "/resource_providers", `{"name":"b","uuid":"` + uuid2 + `"}`},
		{"PUT", "/resource_providers/" + uuid1 + "/inventories", `{"resource_provider_generation":0,"inventories":{"VCPU":{"total":4},"MEMORY_MB":{"total":1}}}`},
		{"PUT", "/resource_classes/CUSTOM_C", ""}, {"PUT", "/traits/CUSTOM_T", ""}, {"PUT", "/allocations/" + uuid3, claimOf("null")},
		{"PUT", "/resource_providers/" + uuid1 + "/traits", `{"resource_provider_generation":2,"traits":["HW_CPU_X86_AVX"]}`},
	} {
		if response, text := do(r[0], r[1], r[2]); response.StatusCode >= 300 {
			t.Fatalf("%s: got %d %s; want success", r, response.StatusCode, text)
		}
	}
	providerUUID, _ := tree.ParseUUID(uuid1)
	view, err := node.Read(t.Context(), cluster.Stale, 0)
	if err != nil {
		t.Fatal(err)
	}
	p, _ := view.Tree.Find(tree.ByUUID(providerUUID))
	write := func(r *route) (*http.Response, string) {
		w, ok := writes[r.name]
		if !ok {
			t.Fatalf("%s: no request is known that gets to the log", r.name)
		}
		if w.path == "" {
			w.path = r.path
		}
		return do(r.method, w.path, strings.Replace(w.body, "%d", fmt.Sprint(p.Generation()), 1))
	}
	for i := range routes {
		r := &routes[i]
		if r.method == http.MethodGet {
			continue
		}
		for _, code := range tree.Codes() {
			node.rejection = &tree.Error{Code: code, Message: "because of " + code.String(), Provider: uuid1}
			response, text := write(r)
			if status := response.StatusCode; !slices.Contains(allowedStatuses(code), status) {
				t.Errorf("%s: %s became %d: %.300s", r.name, code, status, text)
			} else if again := response.Header.Get("Retry-After") != ""; again != (status == http.StatusServiceUnavailable) {
				t.Errorf("%s: %s became %d, with Retry-After: %v", r.name, code, status, again)
			}
		}
		node.rejection = nil
		for _, code := range errs.Codes() {
			node.err = &cluster.Error{Code: code, Message: "because of " + string(code), Err: errors.New("a cause")}
			response, text := write(r)
			status := response.StatusCode
			if status < 400 || status == http.StatusNotFound || status == http.StatusConflict {
				t.Errorf("%s: %s became %d, want an error other than 404 and 409: %.300s", r.name, code, status, text)
			}
			if after := response.Header.Get("Retry-After"); (status == http.StatusServiceUnavailable) != (after != "") {
				t.Errorf("%s: %s became %d with Retry-After %q, want that header exactly with 503", r.name, code, status, after)
			}
		}
		node.err = nil
		if all := len(tree.Codes()) + len(errs.Codes()); node.calls < all {
			t.Errorf("%s: %d of %d requests got to the log", r.name, node.calls, all)
		}
		node.calls = 0
	}
	if _, text := do("GET", "/allocations/"+uuid3, ""); !strings.Contains(text, `"VCPU": 1`) {
		t.Errorf("the claim is gone: %s", text)
	}
}
