package placement

import (
	"net/http"
	"strings"

	"github.com/treenode/treenode/transport/policy"
)

// A route is one method of one path.
type route struct {
	method string
	path   string // {name} matches any one segment
	since  microversion
	policy string
	// requiresJSONBody reports whether the request's media type must be JSON.
	requiresJSONBody func(microversion) bool
	// returnsJSON means that the client must accept JSON.
	returnsJSON bool
	// mediaFirst means that media types are checked before the microversion.
	mediaFirst bool
	// methodAddedLater means that older microversions get 405 rather than 404.
	methodAddedLater bool
	// rechecked means that the route writes at most once, and that its checks are
	// repeated when the write is applied; see call.run.
	rechecked bool
	serve     func(*call) *apiError

	name          string // method and path
	literalPrefix string // the path up to its first variable
	slashes       int
}

func always(microversion) bool { return true }

// routes is in the order in which a 405 response lists a path's methods, which
// clients compare. It is filled by init, because the handlers refer to the table
// through policies.
var routes []route

func init() {
	const (
		p    = "placement:"
		rp   = p + "resource_providers:"
		one  = "/resource_providers/{uuid}"
		get  = http.MethodGet
		put  = http.MethodPut
		post = http.MethodPost
		del  = http.MethodDelete
	)
	routes = []route{
		{method: get, path: "/", serve: versions},

		{method: get, path: "/resource_classes", since: 2, policy: p + "resource_classes:list", returnsJSON: true, serve: listClasses},
		{method: post, path: "/resource_classes", since: 2, policy: p + "resource_classes:create", requiresJSONBody: always, serve: createClass},
		{method: get, path: "/resource_classes/{name}", since: 2, policy: p + "resource_classes:show", returnsJSON: true, serve: showClass},
		{
			method: put, path: "/resource_classes/{name}", since: 2, policy: p + "resource_classes:update",
			requiresJSONBody: func(v microversion) bool { return v < 7 }, serve: updateClass,
		},
		{method: del, path: "/resource_classes/{name}", since: 2, policy: p + "resource_classes:delete", serve: deleteClass},

		{method: get, path: "/resource_providers", policy: rp + "list", returnsJSON: true, serve: listProviders},
		{method: post, path: "/resource_providers", policy: rp + "create", requiresJSONBody: always, serve: createProvider},
		{method: get, path: one, policy: rp + "show", returnsJSON: true, serve: showProvider},
		{method: del, path: one, policy: rp + "delete", serve: deleteProvider},
		{method: put, path: one, policy: rp + "update", requiresJSONBody: always, serve: updateProvider},

		{method: get, path: one + "/inventories", policy: rp + "inventories:list", returnsJSON: true, serve: listInventories},
		{method: post, path: one + "/inventories", policy: rp + "inventories:create", requiresJSONBody: always, rechecked: true, serve: createInventory},
		{method: put, path: one + "/inventories", policy: rp + "inventories:update", requiresJSONBody: always, rechecked: true, serve: setInventories},
		{
			method: del, path: one + "/inventories", since: 5, methodAddedLater: true,
			policy: rp + "inventories:delete", rechecked: true, serve: deleteInventories,
		},
		{method: get, path: one + "/inventories/{class}", policy: rp + "inventories:show", returnsJSON: true, serve: showInventory},
		{method: put, path: one + "/inventories/{class}", policy: rp + "inventories:update", requiresJSONBody: always, rechecked: true, serve: updateInventory},
		{method: del, path: one + "/inventories/{class}", policy: rp + "inventories:delete", rechecked: true, serve: deleteInventory},

		{method: get, path: one + "/usages", policy: rp + "usages", returnsJSON: true, serve: providerUsages},
		{
			method: get, path: one + "/aggregates", since: 1, mediaFirst: true,
			policy: rp + "aggregates:list", returnsJSON: true, serve: listAggregates,
		},
		{
			method: put, path: one + "/aggregates", since: 1, mediaFirst: true,
			policy: rp + "aggregates:update", requiresJSONBody: always, rechecked: true, serve: setAggregates,
		},
		{method: get, path: one + "/allocations", policy: rp + "allocations:list", returnsJSON: true, serve: providerAllocations},
		{method: get, path: one + "/traits", since: 6, policy: rp + "traits:list", returnsJSON: true, serve: listProviderTraits},
		{method: put, path: one + "/traits", since: 6, policy: rp + "traits:update", requiresJSONBody: always, rechecked: true, serve: setProviderTraits},
		{method: del, path: one + "/traits", since: 6, policy: rp + "traits:delete", rechecked: true, serve: deleteProviderTraits},

		{method: get, path: "/traits", since: 6, policy: p + "traits:list", returnsJSON: true, serve: listTraits},
		{method: get, path: "/traits/{name}", since: 6, policy: p + "traits:show", serve: showTrait},
		{method: put, path: "/traits/{name}", since: 6, policy: p + "traits:update", serve: putTrait},
		{method: del, path: "/traits/{name}", since: 6, policy: p + "traits:delete", serve: deleteTrait},

		{method: post, path: "/allocations", since: 13, policy: p + "allocations:manage", requiresJSONBody: always, rechecked: true, serve: postAllocations},
		{method: get, path: "/allocations/{consumer}", policy: p + "allocations:list", returnsJSON: true, serve: showAllocations},
		{method: put, path: "/allocations/{consumer}", policy: p + "allocations:update", requiresJSONBody: always, rechecked: true, serve: putAllocations},
		{method: del, path: "/allocations/{consumer}", policy: p + "allocations:delete", rechecked: true, serve: deleteAllocations},

		{method: get, path: "/allocation_candidates", since: 10, policy: p + "allocation_candidates:list", returnsJSON: true, serve: listCandidates},
		{method: get, path: "/usages", since: 9, policy: policy.PlacementUsages, returnsJSON: true, serve: totalUsages},
		{method: post, path: "/reshaper", since: 30, policy: policy.PlacementReshape, requiresJSONBody: always, serve: reshape},
	}
	for i := range routes {
		r := &routes[i]
		r.name = r.method + " " + r.path
		r.literalPrefix, _, _ = strings.Cut(r.path, "{")
		r.slashes = strings.Count(r.path, "/")
	}
}

// findRoute returns a request's route and path parameters, or a 404 or 405 error.
func findRoute(method, path string) (*route, pathParams, *apiError) {
	var methods []string
	slashes := strings.Count(path, "/")
	for i := range routes {
		r := &routes[i]
		if r.slashes != slashes || !strings.HasPrefix(path, r.literalPrefix) || !matchPath(r.path, path) {
			continue
		}
		if r.method == method {
			return r, pathParams{r.path, path}, nil
		}
		methods = append(methods, r.method)
	}
	if methods == nil {
		return nil, pathParams{}, notFound("")
	}
	f := methodNotAllowed(method)
	f.message = "The method specified is not allowed for this resource."
	f.allow = strings.Join(methods, ", ")
	return nil, pathParams{}, f
}

func methodNotAllowed(method string) *apiError {
	f := newAPIError(http.StatusMethodNotAllowed, "")
	f.subject = method
	return f
}

// matchPath reports whether a path matches a pattern, segment by segment.
func matchPath(pattern, path string) bool {
	for want, have := pattern, path; want != "" || have != ""; {
		if want == "" || have == "" {
			return false
		}
		var w, h string
		w, want = nextSegment(want)
		h, have = nextSegment(have)
		if w != h && (!strings.HasPrefix(w, "{") || h == "") {
			return false
		}
	}
	return true
}

// pathParams gives access to the segments of a path that match {name} in its
// pattern.
type pathParams struct{ pattern, path string }

// get returns the segment for a name, or "" if the pattern has no such name.
func (v pathParams) get(name string) string {
	for want, have := v.pattern, v.path; want != ""; {
		var w, h string
		w, want = nextSegment(want)
		h, have = nextSegment(have)
		if len(w) == len(name)+2 && w[0] == '{' && w[1:len(w)-1] == name {
			return h
		}
	}
	return ""
}

// nextSegment splits a path that starts with a slash after its first segment.
func nextSegment(path string) (segment, rest string) {
	path = strings.TrimPrefix(path, "/")
	if i := strings.IndexByte(path, '/'); i >= 0 {
		return path[:i], path[i:]
	}
	return path, ""
}
