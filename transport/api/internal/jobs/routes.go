package jobs

import (
	"net/http"

	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// Routes returns the routes of jobs, of the queue, and of what agents report. hasWebhook reports whether the node posts to a chat.
func Routes(hasWebhook func() bool) []rest.Route {
	h := &statusHandler{hasWebhook: hasWebhook}
	return rest.WithActions(policy.ReadConsumers, policy.WriteConsumers, []rest.Route{
		rest.ReadRoute("/v1/jobs", wire.JobList{}, listJobs, "job", "user", "mine", "login", "state", "since", "group", "active", "limit").OrHolds(),
		{Method: http.MethodPost, Path: "/v1/jobs/search", Reads: true, Body: wire.JobQuery{}, Response: wire.JobList{}, Serve: searchJobs, AllowsHolds: true},
		rest.WriteRoute(http.MethodPost, "/v1/jobs", wire.JobSpec{}, submitJob).OrHolds(),
		{Method: http.MethodPost, Path: "/v1/jobs/cancel", Audited: true, Body: wire.CancelRequest{}, Response: wire.CanceledJobs{}, Serve: cancelJobs, AllowsHolds: true},
		{Method: http.MethodPost, Path: "/v1/jobs/dismiss", Audited: true, Body: wire.JobSelection{}, Response: wire.DismissedJobs{}, Serve: dismissJobs, AllowsHolds: true},

		rest.ReadRoute("/v1/status", wire.Status{}, h.status, "host", "user", "mine", "login", "free", "idle", "limit"),
		{Method: http.MethodGet, Path: "/v1/queue", Query: []string{"user", "mine", "login", "limit"}, Response: wire.Queue{}, Serve: listQueue},
		{
			Method: http.MethodDelete, Path: "/v1/queue", Query: []string{"user", "mine", "login"}, Audited: true, OwnAction: policy.WriteOwnClaims,
			Response: wire.Queue{}, Serve: cancelAllWaiting, Repeated: canceledAllAgain,
		},
		{Method: http.MethodDelete, Path: "/v1/queue/{id}", Audited: true, OwnAction: policy.WriteOwnClaims, Response: wire.QueuedClaim{}, Serve: cancelWaiting, Repeated: canceledAgain},

		// A heartbeat proposes nothing: the leader keeps heartbeats in memory.
		{Method: http.MethodPut, Path: "/v1/providers/{p}/heartbeat", Action: policy.WriteProviders, AllowsAgents: true, Body: wire.Heartbeat{}, Response: wire.HeartbeatAnswer{}, Serve: heartbeat},
		rest.Route{
			Method: http.MethodPut, Path: "/v1/providers/{p}/unclaimed", Action: policy.WriteProviders, Mutates: true,
			Body: wire.UnclaimedReport{}, Response: wire.Result{}, Serve: reportUnclaimed,
		}.OrAgents().WithTime(),
		rest.ReadRoute("/v1/unclaimed", wire.UnclaimedAnswer{}, listUnclaimed, "below"),
	})
}
