package search

import (
	"net/http"

	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/unmet"
	"github.com/treenode/treenode/transport/wire"
)

// Routes returns the routes of searches and usage queries. log has the queries for which the Placement API found no candidates.
func Routes(log *unmet.Log) []rest.Route {
	serveUnmet := func(c *rest.Call) (rest.Response, error) { return listUnmet(c, log) }
	return rest.WithActions(policy.ReadProviders, policy.ReadProviders, []rest.Route{
		{Method: http.MethodGet, Path: "/v1/candidates", Query: placementParams, RawQuery: true, Reads: true, Response: wire.Candidates{}, Serve: findByQuery},
		{Method: http.MethodPost, Path: "/v1/candidates", Reads: true, Body: wire.Question{}, Response: wire.Candidates{}, Serve: find},
		{Method: http.MethodPost, Path: "/v1/fit", Reads: true, Body: wire.Fit{}, Response: wire.Fittings{}, Serve: serveFit},
		{Method: http.MethodPost, Path: "/v1/explain", Reads: true, Body: wire.Question{}, Response: wire.Explanation{}, Serve: explain},
		{Method: http.MethodGet, Path: "/v1/unmet", Query: []string{"request"}, Response: wire.Unmet{}, Serve: serveUnmet},
		rest.ReadRoute("/v1/usage", wire.Usages{}, usageByQuery, "by", "project", "user", "type", "resource_class", "below", "limit").WithAction(policy.ReadConsumers),
		{Method: http.MethodPost, Path: "/v1/usage", Action: policy.ReadConsumers, Reads: true, Body: wire.UsageQuery{}, Response: wire.Usages{}, Serve: usage},
	})
}
