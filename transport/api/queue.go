package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/queue"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// liveNode is a Node that can reach what the leader keeps in memory. It is separate because Node is
// released, and cannot gain methods.
type liveNode interface {
	Live(ctx context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error)
}

var (
	_ liveNode = (*cluster.Node)(nil)
	_ liveNode = (*cluster.Supervised)(nil)
)

// leaderTimeout limits the wait for the leader in requests that can do without it.
const leaderTimeout = 2 * time.Second

// live passes a request to the leader. A node without liveNode has no queue and no samples.
func (c *call) live(ctx context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	if node, ok := c.s.node.(liveNode); ok {
		return node.Live(ctx, req)
	}
	return cluster.LiveResponse{}, nil
}

// statusRoutes show who has what and who waits, and cancel waiting claims.
func statusRoutes() []route {
	return []route{
		readRoute("/v1/status", wire.Status{}, (*call).status, "host", "user", "mine", "login", "free", "idle", "limit"),
		{method: http.MethodGet, path: "/v1/queue", query: []string{"user", "mine", "login", "limit"}, response: wire.Queue{}, serve: (*call).listQueue},
		{
			method: http.MethodDelete, path: "/v1/queue", query: []string{"user", "mine", "login"}, audited: true, ownAction: policy.WriteOwnClaims,
			response: wire.Queue{}, serve: (*call).cancelAllWaiting, repeated: (*call).canceledAllAgain,
		},
		{method: http.MethodPost, path: "/v1/queue/refusals", body: wire.RefusalRequest{}, response: wire.RefusalAnswer{}, serve: (*call).refuseDevices, allowsHolds: true, allowsJobs: true},
		{method: http.MethodPost, path: "/v1/queue/departures", body: wire.DepartureRequest{}, response: wire.DepartureAnswer{}, serve: (*call).leaveQueue, allowsHolds: true},
		{method: http.MethodDelete, path: "/v1/queue/{id}", audited: true, ownAction: policy.WriteOwnClaims, response: wire.QueuedClaim{}, serve: (*call).cancelWaiting, repeated: (*call).canceledAgain},
	}
}

// ownerParams reads the query parameters that select claims by person.
func (c *call) ownerParams() (cluster.Owner, error) {
	mine, err := c.boolParam("mine")
	if err != nil {
		return cluster.Owner{}, err
	}
	return c.ownerOf(c.query.Get("user"), c.query.Get("login"), mine)
}

// ownerOf returns the person that the parameters user, login and mine select.
func (c *call) ownerOf(user, login string, mine bool) (cluster.Owner, error) {
	switch {
	case mine && user != "":
		return cluster.Owner{}, reject(wire.CodeInvalid, "mine", "the parameters \"mine\" and \"user\" can't be combined")
	case mine && c.out.identity.User == "" && login == "":
		return cluster.Owner{}, reject(wire.CodeInvalid, "mine", "\"mine\" needs the parameter \"login\", because the request is not authenticated as a user")
	case mine:
		return c.callerAsOwner(login), nil
	}
	return cluster.Owner{User: user, Login: cmp.Or(login, user)}, nil
}

// callerAsOwner selects the claims of the caller, who has the given login name.
func (c *call) callerAsOwner(login string) cluster.Owner {
	id := c.out.identity
	anonymous := id.User == "" || (id.Method == "noauth2" && id.User == "admin")
	switch {
	case anonymous && login != "":
		return cluster.Owner{Login: login}
	case !c.s.policy.Allows(policy.WriteConsumers, id, ""): // all their claims name them
		return cluster.Owner{User: id.User}
	}
	return cluster.Owner{User: id.User, Login: cmp.Or(login, id.User)}
}

func (c *call) listQueue() (response, error) {
	owner, err := c.ownerParams()
	if err != nil {
		return response{}, err
	}
	limit, err := c.limitParam(wire.MaxQueueLimit)
	if err != nil {
		return response{}, err
	}
	view, err := c.read(c.r.Context(), cluster.Linearizable, 0) // also waits for a leader
	if err != nil {
		return response{}, err
	}
	live, err := c.live(c.r.Context(), cluster.LiveRequest{Owner: owner, QueueLimit: limit})
	if err != nil {
		return response{}, err
	}
	resp := showQueue(view.Tree, live)
	if !c.s.policy.Allows(policy.ReadProviders, c.out.identity, "") {
		for i := range resp.Claims {
			resp.Claims[i].Obstacle, resp.Claims[i].Shortage = nil, nil
		}
	}
	return response{body: resp}, nil
}

// viewForCancel returns the current state, or an error if the caller can cancel no waiting claim now.
func (c *call) viewForCancel() (*fsm.View, error) {
	if !c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "") { // the response, and an error, name the claim's user
		return nil, forbidden(policy.ReadConsumers)
	}
	view, err := c.read(c.r.Context(), cluster.Linearizable, 0)
	if err == nil && view.Tree.Rules() < tree.RulesFourth { // an older node would tell the client to keep waiting
		return nil, reject(wire.CodeNotReady, "", "waiting claims can be canceled only after all members of the cluster are upgraded; until then, stop the waiting program")
	}
	return view, err
}

// cancelsWithin returns the only project in which the caller may cancel waiting claims, or "" if there is no such bound.
func (c *call) cancelsWithin() string {
	if c.action == policy.WriteConsumers {
		return ""
	}
	project, _ := c.caller().Owner()
	return project
}

// cancelableOwner reports whether the caller may cancel all waiting claims of a person, and how to select them.
func (c *call) cancelableOwner(owner cluster.Owner) (_ cluster.Owner, allowed bool) {
	if c.action == policy.WriteConsumers {
		return owner, true
	}
	user := c.out.identity.User
	return cluster.Owner{User: user}, user != "" && owner.User == user // all of this caller's claims have the caller as their user
}

// cancelAllWaiting cancels a person's waiting claims, also those whose clients are not connected.
func (c *call) cancelAllWaiting() (response, error) {
	owner, err := c.ownerParams()
	if err != nil {
		return response{}, err
	}
	view, err := c.viewForCancel()
	cancelable, allowed := c.cancelableOwner(owner)
	switch {
	case err != nil:
		return response{}, notFoundIfTooOld(err)
	case owner == cluster.Owner{}:
		return response{}, reject(wire.CodeInvalid, "user", "one of the parameters \"mine\", \"user\" and \"login\" must say whose claims to cancel")
	case !allowed:
		return response{}, reject(wire.CodeForbidden, "user", "you can cancel only your own waiting claims; ask an administrator")
	}
	live, err := c.live(c.r.Context(), cluster.LiveRequest{CancelAll: &cluster.OwnerCancellation{Owner: cancelable, By: c.out.identity.User, Project: c.cancelsWithin()}})
	if err != nil || !live.CanceledAll {
		return response{}, notFoundIfTooOld(err)
	}
	return response{body: showQueue(view.Tree, live)}, nil
}

// notFoundIfTooOld returns the error of a request that the cluster has not confirmed. If err is nil, or says that a
// member is too old, that has the code of a node that lacks the route, so that the client falls back at once.
func notFoundIfTooOld(err error) error {
	if err != nil && wireError(err).Code != wire.CodeNotReady {
		return err
	}
	return reject(wire.CodeNotFound, "", "this route is available only after the cluster is upgraded")
}

// canceledAllAgain responds to a repetition of cancelAllWaiting. The queue no longer knows the claims.
func (c *call) canceledAllAgain() (response, error) {
	return response{body: wire.Queue{Claims: []wire.QueuedClaim{}}}, nil
}

func (c *call) cancelWaiting() (response, error) {
	view, err := c.viewForCancel()
	if err != nil {
		return response{}, err
	}
	id := c.r.PathValue("id")
	cancel := &cluster.Cancellation{ID: excerpt(id), By: c.out.identity.User, OwnOnly: c.action != policy.WriteConsumers, Project: c.cancelsWithin()}
	live, err := c.live(c.r.Context(), cluster.LiveRequest{Cancel: cancel})
	if err != nil {
		return response{}, err
	}
	if live.Canceled == nil {
		return response{}, reject(wire.CodeConsumerNotFound, "", "no claim with the ID %q is waiting; it may have been served or canceled", excerpt(id))
	}
	canceled := showQueued(view.Tree, live.Canceled)
	canceled.Obstacle, canceled.Shortage = nil, nil // the caller may not be allowed to read providers
	return response{body: canceled}, nil
}

// canceledAgain responds to a repeated cancellation. The queue no longer knows the claim.
func (c *call) canceledAgain() (response, error) {
	return response{body: wire.QueuedClaim{ID: excerpt(c.r.PathValue("id")), Resources: map[string]int64{}}}, nil
}

// canceledError is the rejection of a waiting claim that somebody canceled.
func canceledError(by string) *wire.Error {
	return reject(wire.CodeCanceled, "", "%s", jobid.CanceledMessage(by))
}

func showQueue(s *tree.State, live cluster.LiveResponse) wire.Queue {
	q := wire.Queue{Claims: make([]wire.QueuedClaim, len(live.Queue)), Omitted: int64(live.Waiting - len(live.Queue)), Incomplete: live.Incomplete}
	for i := range live.Queue {
		q.Claims[i] = showQueued(s, &live.Queue[i])
		if live.Fair {
			q.Claims[i].RecentGPUHours = new(float64(live.Queue[i].GPUTime) / float64(time.Hour.Microseconds()))
		}
	}
	if live.Fair {
		q.Order = wire.OrderFair
	}
	return q
}

func showQueued(s *tree.State, item *cluster.QueueItem) wire.QueuedClaim {
	claim := wire.QueuedClaim{
		ID: item.ID, Position: int64(item.Position), Since: timeOf(item.Since), Name: item.Name, Project: item.Project,
		User: (&wire.ConsumerDetails{Login: item.Login}).Person(item.User), Command: item.Command, Resources: map[string]int64{}, Cause: string(item.Cause),
		Model: item.Model, ExpectedStart: expectedStart(item.Start), KeptFor: item.KeptFor, SweepJobs: int64(item.SweepJobs),
	}
	if id, isJob := tree.ParseJobID(item.ID); isJob && claim.Name == "" { // a submitted job's name is only in its record
		if j, ok := s.Job(id); ok && j.State == tree.JobWaiting && j.User == item.User {
			claim.Name = j.Name
		}
	}
	claim.Reason, claim.Obstacle = waitReason(s, &cluster.Waiting{Cause: queue.Cause(item.Cause), Withheld: item.Withheld, Outlook: item.Outlook})
	if claim.Reason == wire.BecauseRoom {
		claim.Shortage = shortageOf(s, cmp.Or(item.Planned, item.Below), item.Amounts)
	}
	if below, ok := s.Find(tree.ByUUID(item.Below)); ok {
		claim.Below = below.Name()
	}
	for _, r := range item.Amounts {
		claim.Resources[r.Class] = r.Amount
	}
	if machine, ok := s.Find(tree.ByUUID(item.Machine)); ok {
		claim.Machine = machine.Name()
	}
	if item.Limit != nil {
		claim.Exceeds = fromTree(&tree.Error{Code: tree.CodeLimitExceeded, Limit: item.Limit}).Limit
	}
	return claim
}
