package api

import (
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/monitoring"
	"github.com/treenode/treenode/transport/openapi"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// route describes one endpoint. The mux is built from the routes, and tests check that they match the
// OpenAPI document exactly.
type route struct {
	method, path string
	// query lists the route's query parameters, other than those common to all reads or writes.
	query []string
	// reads is set if the route reads the state at the requested consistency, and mutates if it
	// proposes a command.
	reads, mutates bool
	// body and response are values of the wire types, or nil for none. optionalBody allows a request to
	// omit the body.
	body, response any
	optionalBody   bool
	// rawQuery is set if the query has Placement's syntax, so its parameters are not checked here.
	rawQuery bool
	// created is set if the success status is 201.
	created bool
	// audited is set if requests must be audited explicitly, because they have no Raft log entry.
	audited bool
	serve   func(*call) (response, error)
	// repeated is set for a write that is not a transaction. It gives the response if the request's
	// ID shows that it is done already; see serveOnce.
	repeated func(*call) (response, error)
	// action is the policy action that the route requires. Empty means that the route is public.
	action string
	// allowsHolds also admits callers who only have policy.WriteHolds or policy.WriteOwnClaims.
	allowsHolds bool
	// allowsJobs also admits callers who only have policy.WriteOwnJobs.
	allowsJobs bool
	// allowsAgents also admits callers with policy.OwnHost; see agentRoutes.
	allowsAgents bool
	// anyCaller marks a route without an action that still needs authentication.
	anyCaller bool
	// ownAction, if set, also admits callers. The handler then serves only what is the caller's own.
	ownAction string
	// handler, if set, is used instead of serve.
	handler func(*server) http.Handler
	// aboutNode is set if the route also works on a node that is down, or has no cluster yet.
	aboutNode bool
	// streams is set if the response is written in chunks, each with its own deadline.
	streams bool
	// batchable allows the route in a batch. isBatch marks the batch route itself, which has no action
	// of its own.
	batchable, isBatch bool
}

// repeatableParams are the query parameters that may be given more than once.
var repeatableParams = []string{"host", "trait", "resource_class", "job", "state"}

// parameters returns all query parameters that the route accepts.
func (r route) parameters() []string {
	if r.mutates {
		return append([]string{wire.ParamDryRun, wire.ParamChanges}, r.query...)
	}
	if !r.reads {
		return r.query
	}
	return append([]string{wire.ParamConsistency, wire.ParamIndex}, r.query...)
}

func routes() []route {
	var all []route
	for _, group := range [][]route{
		withActions(policy.ReadProviders, policy.WriteProviders, providerRoutes()),
		withActions(policy.ReadProviders, policy.WriteProviders, providerAttributeRoutes()),
		withActions(policy.ReadProviders, policy.ReadProviders, candidateRoutes()),
		withActions(policy.ReadProviders, policy.ReadProviders, explainRoutes()),
		withActions(policy.ReadConsumers, policy.ReadConsumers, usageRoutes()),
		withActions(policy.ReadProviders, policy.WriteProviders, []route{heartbeatRoute()}),
		withActions(policy.ReadProviders, policy.WriteCordons, cordonRoutes()),
		withActions(policy.ReadConsumers, policy.WriteLimits, limitRoutes()),
		withActions(policy.ReadConsumers, policy.WriteLimits, userLimitRoutes()),
		withActions(policy.ReadVocabulary, policy.WriteVocabulary, vocabularyRoutes()),
		withActions(policy.ReadConsumers, policy.WriteConsumers, consumerRoutes()),
		withActions(policy.ReadConsumers, policy.WriteConsumers, holdRoutes()),
		withActions(policy.ReadConsumers, policy.WriteConsumers, stopRoutes()),
		withActions(policy.ReadConsumers, policy.WriteConsumers, statusRoutes()),
		withActions(policy.ReadConsumers, policy.WriteConsumers, jobRoutes()),
		withActions(policy.ReadCluster, policy.WriteCluster, clusterRoutes()),
		withActions(policy.ReadCluster, policy.WriteCluster, nodeRoutes()),
		withActions(policy.Backup, policy.Backup, backupRoutes()),
		unclaimedRoutes(),
		userRoutes(),
		auditRoutes(),
		watchRoutes(),
		monitoringRoutes(),
		batchRoutes(),
	} {
		all = append(all, group...)
	}
	return openToAgents(all)
}

// withActions gives each route that has no action the read or the write action.
func withActions(read, write string, group []route) []route {
	for i := range group {
		switch r := &group[i]; {
		case r.action != "":
		case r.reads || r.method == http.MethodGet:
			r.action = read
		default:
			r.action = write
		}
	}
	return group
}

const providerPath = "/v1/providers/{p}"

func readRoute(path string, responseType any, serve func(*call) (response, error), query ...string) route {
	return route{method: http.MethodGet, path: path, query: query, reads: true, response: responseType, serve: serve}
}

// objectRoute is like readRoute for a single object. Its response is small, so it can be batched.
func objectRoute(path string, responseType any, serve func(*call) (response, error)) route {
	r := readRoute(path, responseType, serve)
	r.batchable = true
	return r
}

func (r route) withAction(action string) route { r.action = action; return r }

func writeRoute(method, path string, body any, serve func(*call) (response, error), query ...string) route {
	return route{method: method, path: path, query: query, mutates: true, batchable: true, body: body, response: wire.Result{}, serve: serve}
}

func providerRoutes() []route {
	create := writeRoute("POST", "/v1/providers", wire.CreateProvider{}, (*call).createProvider)
	create.created = true
	return []route{
		readRoute("/v1/providers", wire.Providers{}, (*call).listProviders,
			"name", "like", "uuid", "root", "in_tree", "below", "trait", "resource_class", "device", "member_of", "limit", "after"),
		create,
		objectRoute(providerPath, wire.ProviderAnswer{}, (*call).getProvider),
		writeRoute("PATCH", providerPath, wire.PatchProvider{}, (*call).patchProvider),
		writeRoute("DELETE", providerPath, nil, (*call).deleteProvider, "subtree"),
		readRoute(providerPath+"/subtree", wire.Providers{}, (*call).getSubtree),
		readRoute(providerPath+"/tree", wire.Providers{}, (*call).getTree),
		readRoute("/v1/trees", wire.Providers{}, (*call).listTrees, "limit", "after"),
		readRoute("/v1/overview", wire.Overview{}, (*call).overview, "below", "open"),
		{method: http.MethodPost, path: "/v1/overview", reads: true, body: wire.OverviewQuery{}, response: wire.OverviewDevices{}, serve: (*call).devices},
		writeRoute("POST", "/v1/populate", wire.Populate{}, (*call).populate),
	}
}

// providerAttributeRoutes read and change the inventories, traits, aggregates and devices of one
// provider.
func providerAttributeRoutes() []route {
	all := []route{
		objectRoute(providerPath+"/inventories", wire.InventoriesAnswer{}, (*call).getInventories),
		writeRoute("PUT", providerPath+"/inventories", wire.InventoriesRequest{}, (*call).setInventories),
		writeRoute("PATCH", providerPath+"/inventories", wire.InventoriesRequest{}, (*call).putInventories),
		writeRoute("DELETE", providerPath+"/inventories", nil, (*call).deleteInventories),
		writeRoute("DELETE", providerPath+"/inventories/{class}", nil, (*call).deleteInventory),
		objectRoute(providerPath+"/traits", wire.TraitsAnswer{}, (*call).getTraits),
		writeRoute("PUT", providerPath+"/traits", wire.TraitsRequest{}, (*call).setTraits),
		writeRoute("POST", providerPath+"/traits", wire.TraitsRequest{}, (*call).addTraits),
		writeRoute("DELETE", providerPath+"/traits", wire.TraitsRequest{}, (*call).deleteTraits),
		objectRoute(providerPath+"/aggregates", wire.AggregatesAnswer{}, (*call).getAggregates),
		writeRoute("PUT", providerPath+"/aggregates", wire.AggregatesRequest{}, (*call).setAggregates),
		writeRoute("POST", providerPath+"/aggregates", wire.AggregatesRequest{}, (*call).addAggregates),
		writeRoute("DELETE", providerPath+"/aggregates", wire.AggregatesRequest{}, (*call).deleteAggregates),
		objectRoute(providerPath+"/resources", wire.ResourcesAnswer{}, (*call).getResources),
		writeRoute("PUT", providerPath+"/resources", wire.ResourcesRequest{}, (*call).setResources),
		writeRoute("POST", providerPath+"/resources", wire.ResourcesRequest{}, (*call).addResources),
		writeRoute("DELETE", providerPath+"/resources", wire.ResourcesRequest{}, (*call).deleteResources),
		readRoute(providerPath+"/allocations", wire.Consumers{}, (*call).listClaims, consumerParams...).withAction(policy.ReadConsumers),
		readRoute(providerPath+"/sharing", wire.SharingAnswer{}, (*call).sharing, "resource_class"),
		{method: "POST", path: providerPath + "/changed", reads: true, body: wire.ChangedQuery{},
			response: wire.ChangedAnswer{}, serve: (*call).changed},
	}
	for i := range all {
		// Without a body, DELETE removes everything.
		all[i].optionalBody = all[i].method == http.MethodDelete && all[i].body != nil
	}
	return all
}

func vocabularyRoutes() []route {
	return []route{
		readRoute("/v1/resource-classes", wire.Names{}, (*call).listClasses, "prefix"),
		writeRoute("PUT", "/v1/resource-classes/{name}", nil, (*call).createClass),
		writeRoute("DELETE", "/v1/resource-classes/{name}", nil, (*call).deleteClass),
		readRoute("/v1/aggregates", wire.Aggregates{}, (*call).listAggregates, "name", "limit", "after").withAction(policy.ReadProviders),
		readRoute("/v1/traits", wire.Names{}, (*call).listTraits, "prefix"),
		writeRoute("PUT", "/v1/traits/{name}", nil, (*call).createTrait),
		writeRoute("DELETE", "/v1/traits/{name}", nil, (*call).deleteTrait),
	}
}

func consumerRoutes() []route {
	return []route{
		readRoute("/v1/consumers", wire.Consumers{}, (*call).listConsumers, append([]string{"below"}, consumerParams...)...),
		objectRoute("/v1/consumers/{uuid}", wire.ConsumerAnswer{}, (*call).getConsumer),
		writeRoute("PUT", "/v1/consumers/{uuid}", wire.PutConsumer{}, (*call).putConsumer),
		writeRoute("DELETE", "/v1/consumers/{uuid}", nil, (*call).deleteConsumer).orJobs(),
		writeRoute("POST", "/v1/claims", wire.ClaimRequest{}, (*call).claim).orHolds(),
		writeRoute("POST", "/v1/reshape", wire.Reshape{}, (*call).reshape).withAction(policy.Reshape),
		writeRoute("POST", "/v1/txn", wire.Txn{}, (*call).transact).withAction(policy.Transact).orJobs(),
	}
}

func clusterRoutes() []route {
	return []route{
		readRoute("/v1/digest", wire.Digest{}, (*call).digest),
		{method: "GET", path: "/v1/cluster", query: []string{"members"}, aboutNode: true, response: wire.Cluster{}, serve: (*call).cluster},
		{method: "POST", path: "/v1/cluster/members", audited: true, body: wire.AddMember{}, response: wire.Cluster{}, serve: (*call).addMember, repeated: (*call).clusterAgain},
		{method: "DELETE", path: "/v1/cluster/members/{id}", audited: true, response: wire.Cluster{}, serve: (*call).removeMember, repeated: (*call).clusterAgain},
		{method: "POST", path: "/v1/cluster/transfer", audited: true, body: wire.Transfer{}, response: wire.Cluster{}, serve: (*call).transfer, repeated: (*call).clusterAgain},
		{method: "GET", path: "/v1/cluster/join-tokens", action: policy.WriteCluster, response: wire.JoinTokens{}, serve: (*call).listJoinTokens},
		{method: "POST", path: "/v1/cluster/join-tokens", body: wire.MakeJoinToken{}, response: wire.MadeJoinToken{}, serve: (*call).makeJoinToken, repeated: (*call).joinTokenAgain},
		{method: "DELETE", path: "/v1/cluster/join-tokens/{id}", response: wire.Cluster{}, serve: (*call).revokeJoinToken, repeated: (*call).clusterAgain},
	}
}

// monitoringRoutes are the unversioned routes. They ignore unknown query parameters.
func monitoringRoutes() []route {
	return []route{
		{method: "GET", path: "/openapi.json", action: policy.ReadDescription, handler: func(*server) http.Handler { return openapi.Handler() }},
		{method: "GET", path: "/healthz", response: wire.Ready{}, handler: func(*server) http.Handler { return monitoring.Live() }},
		{method: "GET", path: "/readyz", response: wire.Ready{}, handler: func(s *server) http.Handler {
			return monitoring.ReadyWithCode(s.node.Ready, func() (warning, code string) {
				status := s.node.Status()
				if warning := status.Elsewhere(); warning != "" {
					return warning, string(fault.Other)
				}
				return status.Trouble, status.TroubleCode
			})
		}},
		{method: "GET", path: "/metrics", action: policy.ReadMetrics, handler: func(s *server) http.Handler { return s.metrics.Handler() }},
	}
}

// Serves reports whether this API handles the path, so that another API can share the listener.
func Serves(path string) bool {
	if path == "/v1" || strings.HasPrefix(path, "/v1/") {
		return true
	}
	return slices.ContainsFunc(unversionedRoutes(), func(r route) bool { return r.path == path })
}

// Plain reports whether path is below /v1 and its response is not streamed, so that the connection
// needs only the server's own deadlines.
func Plain(path string) bool {
	return strings.HasPrefix(path, "/v1/") && !slices.ContainsFunc(streamingRoutes(), func(r route) bool { return r.path == path })
}

var streamingRoutes = sync.OnceValue(func() []route {
	return slices.DeleteFunc(routes(), func(r route) bool { return !r.streams })
})

// unversionedRoutes caches the routes outside /v1, because Serves runs for every request to another
// API.
var unversionedRoutes = sync.OnceValue(monitoringRoutes)
