package server

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// The UUIDs of the filled store.
const (
	sampleGPU       = "00000000-0000-4000-8000-000000000001"
	sampleOtherGPU  = "00000000-0000-4000-8000-000000000002"
	sampleAggregate = "00000000-0000-4000-8000-000000000003"
	sampleClaim     = "00000000-0000-4000-8000-000000000004"
	sampleJobClaim  = "53999fda-10b5-8000-8000-000000ca2ce1"
)

// sampleValues has values for each parameter whose schema allows any string, by the parameter's name. The
// filled store knows the first value. Each parameter is also tried with a value that matches nothing.
var sampleValues = map[string][]string{
	"p": {"host", "rack", "host-gpu-0", "bare"}, "uuid": {sampleClaim, sampleJobClaim, sampleGPU}, "consumer": {sampleClaim},
	"name": {"host", "farm"}, "like": {"gpu"}, "prefix": {"CUSTOM_"}, "device": {"0000:3b:00.0"}, "trait": {"COMPUTE_NODE"},
	"below": {"rack", "host", "bare"}, "in_tree": {sampleGPU}, "host": {"host", "h*"}, "member_of": {sampleAggregate},
	"project": {"lab"}, "user": {"ann"}, "login": {"ann"}, "type": {"TRAINING"}, "job": {"sweep", "53999fda"},
	"resource_class": {"PGPU", "CUSTOM_LICENCE"}, "resources": {"PGPU:1", "VCPU:1000"}, "required": {"COMPUTE_NODE"},
	"root_required": {"!COMPUTE_NODE"}, "group_policy": {"none"}, "same_subtree": {"_A"}, "request": {"req-1"},
	"by": {"user", "project", "class", "model"}, "of": {"host-gpu-2", sampleClaim, "lab"}, "target": {"host"}, "kinds": {"class_name"},
	"since": {"2000-01-01T00:00:00Z", "2100-01-01T00:00:00Z"}, "until": {"2000-01-01T00:10:00Z", "2100-01-01T00:00:00Z"},
	"after": {"1", sampleGPU, "CUSTOM_VLAN:101"}, "holding": {"101"}, "id": {"101"},
}

// neededQueries has what a route needs beside its required parameters.
var neededQueries = map[string]url.Values{
	"/v1/candidates":                {"resources_A": {"VCPU:1"}, "resources": {"PGPU:1"}, "group_policy": {"none"}},
	"/v1/providers/{p}/inventories": {"free_ids": {"true"}},
}

// apiDocument has the parts of openapi.json that say how to call the GET routes.
type apiDocument struct {
	Paths map[string]struct {
		Get *struct {
			Parameters []apiReference
			Responses  map[string]apiResponse
		}
	}
	Components struct {
		Parameters map[string]apiParameter
		Responses  map[string]apiResponse
	}
}

type apiReference struct {
	Ref string `json:"$ref"`
}

func (r apiReference) name() string { return r.Ref[strings.LastIndex(r.Ref, "/")+1:] }

type apiResponse struct {
	apiReference
	Content map[string]json.RawMessage
}

type apiParameter struct {
	Name, In string
	Required bool
	Schema   apiSchema
}

type apiSchema struct {
	Type  string
	Enum  []string
	Items *apiSchema
}

// values returns the values to try.
func (p apiParameter) values(t *testing.T) []string {
	t.Helper()
	schema := p.Schema
	if schema.Items != nil {
		schema = *schema.Items
	}
	switch {
	case schema.Enum != nil:
		return schema.Enum
	case schema.Type == "boolean":
		return []string{"true", "false"}
	case schema.Type == "integer":
		return []string{"1", "0"}
	case sampleValues[p.Name] == nil:
		t.Fatalf("sampleValues has no value for the parameter %s", p.Name)
	}
	return append(slices.Clone(sampleValues[p.Name]), "nothing")
}

// apiChecker calls a node, and compares the responses with the node's own openapi.json.
type apiChecker struct {
	t          *testing.T
	client     *http.Client
	url, token string
	document   apiDocument
	schemas    *jsonschema.Compiler
}

func newAPIChecker(t *testing.T) *apiChecker {
	t.Helper()
	token := usertoken.New()
	cluster := startWithUsers(t, 1, token)
	expectCode(t, "")(cluster.login(t, 0, token).Users(t.Context())) // waits until the node knows the token
	c := &apiChecker{t: t, client: cluster.client(t), url: cluster.servers[0].URL(), token: token, schemas: jsonschema.NewCompiler()}
	text := c.mustSend("GET /openapi.json")
	check(t, json.Unmarshal(text, &c.document))
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	check(t, err)
	c.schemas.AssertFormat()
	check(t, c.schemas.AddResource("openapi.json", document))
	return c
}

// send sends a request in the form "METHOD PATH [BODY]". Of a stream, it returns what arrives before a pause.
func (c *apiChecker) send(request string) (status int, mediaType string, body []byte) {
	c.t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, requestBody, _ := strings.Cut(rest, " ")
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(requestBody))
	check(c.t, err)
	r.Header.Set(auth.TokenHeader, c.token)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(wire.HeaderTimeout, "5000")
	r.Header.Set("OpenStack-API-Version", "placement latest")
	resp, err := c.client.Do(r)
	check(c.t, err)
	defer resp.Body.Close()
	mediaType, _, err = mime.ParseMediaType(resp.Header.Get("Content-Type"))
	check(c.t, err)
	if mediaType == "application/jsonl" {
		time.AfterFunc(time.Second, cancel)
	}
	body, err = io.ReadAll(resp.Body)
	if ctx.Err() == nil {
		check(c.t, err)
	}
	return resp.StatusCode, mediaType, body
}

func (c *apiChecker) mustSend(request string) []byte {
	c.t.Helper()
	status, _, body := c.send(request)
	if status != http.StatusOK {
		c.t.Fatalf("%s: got status %d with %s, want 200", request, status, body)
	}
	return body
}

// checkResponse validates the response to a GET of target, which is an instance of route. It returns the body if the status is 200.
func (c *apiChecker) checkResponse(route, target string) []byte {
	c.t.Helper()
	status, mediaType, body := c.send("GET " + target)
	escape := strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace
	responses := c.document.Paths[route].Get.Responses
	response, documented := responses[fmt.Sprint(status)]
	pointer := fmt.Sprintf("#/paths/%s/get/responses/%d", escape(route), status)
	if !documented {
		pointer = responses["default"].Ref
		response = c.document.Components.Responses[responses["default"].name()]
	}
	if response.Content[mediaType] == nil || status == http.StatusInternalServerError {
		c.t.Errorf("GET %s: got status %d with %s, want a documented response: %s", target, status, mediaType, body)
		return nil
	}
	if strings.HasPrefix(mediaType, "application/json") {
		schema, err := c.schemas.Compile("openapi.json" + pointer + "/content/" + escape(mediaType) + "/schema")
		check(c.t, err)
		values := json.NewDecoder(bytes.NewReader(body))
		values.UseNumber()
		for first := true; first || values.More(); first = false {
			var value any
			if err := values.Decode(&value); err != nil {
				c.t.Fatalf("GET %s: got %q, want JSON: %v", target, body, err)
			}
			if err := schema.Validate(value); err != nil {
				c.t.Errorf("GET %s: %v", target, err)
			}
		}
	}
	if status != http.StatusOK {
		return nil
	}
	return body
}

// checkRoutes calls each GET route with what it needs, and then with each value of each parameter in turn.
// It returns the routes and parameters that never led to status 200.
func (c *apiChecker) checkRoutes() (rejected []string) {
	c.t.Helper()
	for _, route := range slices.Sorted(maps.Keys(c.document.Paths)) {
		operation := c.document.Paths[route].Get
		if operation == nil {
			continue
		}
		var parameters []apiParameter
		for _, reference := range operation.Parameters {
			parameters = append(parameters, c.document.Components.Parameters[reference.name()])
		}
		call := func(name, value string) []byte {
			path, query := route, url.Values{}
			maps.Copy(query, neededQueries[route])
			if name == wire.ParamIndex || value == string(wire.Session) { // each needs the other
				query.Set(wire.ParamIndex, "1")
				query.Set(wire.ParamConsistency, string(wire.Session))
			}
			for _, p := range parameters {
				chosen := value
				if p.Name != name {
					chosen = p.values(c.t)[0]
				}
				if p.In == "path" {
					path = strings.Replace(path, "{"+p.Name+"}", chosen, 1)
				} else if p.Required || p.Name == name {
					query.Set(p.Name, chosen)
				}
			}
			return c.checkResponse(route, path+"?"+query.Encode())
		}
		if call("", "") == nil {
			rejected = append(rejected, route)
		}
		for _, p := range parameters {
			values := p.values(c.t)
			if p.Name == "after" && route != "/v1/watch" {
				var page struct{ Next string }
				if body := call("limit", "1"); body != nil {
					check(c.t, json.Unmarshal(body, &page))
				}
				if page.Next != "" {
					values = append(values, page.Next)
				}
			}
			accepted := false
			for _, value := range values {
				accepted = call(p.Name, value) != nil || accepted
			}
			if !accepted {
				rejected = append(rejected, route+" with "+p.Name)
			}
		}
	}
	return rejected
}

// fill gives each route something to list.
func (c *apiChecker) fill() {
	c.t.Helper()
	expand := strings.NewReplacer("$GPU", sampleGPU, "$OTHER", sampleOtherGPU, "$AGGREGATE", sampleAggregate, "$CLAIM", sampleClaim, "$JOB", sampleJobClaim).Replace
	for _, request := range []string{
		`PUT /v1/resource-classes/CUSTOM_LICENCE`,
		`POST /v1/populate {"providers": [{"name": "bare"}, {"name": "rack"}, {"name": "licences", "inventories": {"CUSTOM_LICENCE": {"total": 5}}},
			{"name": "host", "parent": "rack", "traits": ["COMPUTE_NODE"], "aggregates": ["$AGGREGATE"], "inventories": {"VCPU": {"total": 8}},
				"resources": {"VCPU": [{"identifier": "0000:3b:00.0"}]}},
			{"name": "host-gpu-0", "uuid": "$GPU", "parent": "host", "inventories": {"PGPU": {"total": 1}}},
			{"name": "host-gpu-1", "uuid": "$OTHER", "parent": "host", "inventories": {"PGPU": {"total": 1}}},
			{"name": "host-gpu-2", "parent": "host", "inventories": {"PGPU": {"total": 1}}},
			{"name": "host-gpu-3", "parent": "host", "inventories": {"PGPU": {"total": 1}}}]}`,
		`POST /v1/txn {"ops": [{"name_aggregate": {"aggregate": "$AGGREGATE", "name": "farm"}},
			{"claim": {"consumers": [
				{"uuid": "$CLAIM", "project": "lab", "user": "ann", "type": "TRAINING", "details": {"login": "ann", "command": "train"}, "allocations": [
					{"provider": "$GPU", "resources": {"PGPU": 1}}, {"provider": "licences", "resources": {"CUSTOM_LICENCE": 2}}]},
				{"uuid": "$JOB", "project": "lab", "user": "ann", "allocations": [{"provider": "host", "resources": {"VCPU": 2}}]}]}},
			{"hold": {"consumer": "$CLAIM", "for_seconds": 7200}}, {"hold": {"consumer": "$JOB", "lease_seconds": 600}},
			{"start_job": {"job": {"id": "53999fda", "name": "sweep", "project": "lab", "user": "ann"}, "consumer": "$JOB", "machine": "host"}},
			{"end_job": {"job": {"id": "441e09a2", "name": "sweep", "project": "lab", "user": "ann"}, "state": "failed", "exit_code": 1}}]}`,
		`POST /v1/jobs {"id": "1d87bfb5", "name": "sweep", "project": "lab", "user": "ann"}`,
		`POST /v1/holds/stops {"consumer": "$JOB", "stop": {"host": "host", "pid": 4711, "in_millis": 600000}}`,
		`PUT /v1/providers/host-gpu-2/cordon {"reason": "fan broken"}`,
		`PUT /v1/providers/host/unclaimed {"uses": [{"job": true, "pid": 4712, "user": "eva", "providers": ["$OTHER"]}]}`,
		`PUT /v1/providers/host/heartbeat {"every_seconds": 600, "usage": {"gpus": [{"provider": "$GPU", "memory_mib": 1024, "utilization": 0}]}}`,
		`PUT /v1/limits/lab/PGPU {"limit": 10}`,
		`PUT /v1/limits/other/VCPU {"limit": 10}`,
		`PUT /v1/user-limits/ann/PGPU {"limit": 10}`,
		`POST /v1/users {"name": "ann", "project": "lab", "token_sha256": "` + strings.Repeat("1", 64) + `"}`,
		`POST /v1/cluster/join-tokens {"node": "n2", "life_seconds": 3600}`,
		`POST /v1/claims {"find": {"question": {"groups": [{"resources": {"CUSTOM_LICENCE": 5}}]}, "project": "lab", "user": "ann", "wait_seconds": 600}}`,
		`GET /placement/allocation_candidates?resources=VCPU:1000`,
	} {
		c.mustSend(expand(request))
	}
}

// Each response to a GET matches openapi.json. The routes and parameters come from that document.
func TestResponsesMatchOpenAPI(t *testing.T) {
	t.Run("empty", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { newAPIChecker(t).checkRoutes() })
	})
	t.Run("filled", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := newAPIChecker(t)
			c.fill()
			for _, call := range c.checkRoutes() {
				t.Errorf("GET %s: got only errors, want status 200 for one of sampleValues", call)
			}
		})
	})
}
