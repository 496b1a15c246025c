package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/internal/joblist"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// defaultProject is the project of a new user who is given none.
const defaultProject = "default"

// userRoutes manage stored users. They are the only way to do so: wire.Op has no operation on users.
func userRoutes() []route {
	const userPath, tokenPath = "/v1/users/{user}", "/v1/users/{user}/tokens/{token}" //nolint:gosec // routes, not credentials
	return append(withActions(policy.ReadUsers, policy.WriteUsers, []route{
		readRoute("/v1/users", wire.Users{}, (*call).listUsers),
		writeRoute(http.MethodPost, "/v1/users", wire.AddUser{}, (*call).addUser),
		writeRoute(http.MethodPatch, userPath, wire.UpdateUser{}, (*call).updateUser),
		writeRoute(http.MethodDelete, userPath, nil, (*call).removeUser, "release"),
		writeRoute(http.MethodPut, tokenPath, wire.PutUserToken{}, (*call).putUserToken, "only_new"),
		writeRoute(http.MethodDelete, tokenPath, nil, (*call).revokeUserToken),
	}), route{method: http.MethodGet, path: "/v1/whoami", anyCaller: true, aboutNode: true, response: wire.Identity{}, serve: (*call).whoAmI})
}

func (c *call) whoAmI() (response, error) {
	id := c.out.identity
	return response{body: wire.Identity{User: id.User, Project: id.Project, Roles: append([]string{}, id.Roles...), Host: id.Host(), Method: id.Method}}, nil
}

func (c *call) listUsers() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	return listResponse(stateOf(view), "users", slices.Collect(view.Tree.Users()), showUser, ""), nil
}

func showUser(u tree.User) wire.User {
	shown := wire.User{Name: u.Name, Project: u.Project, Roles: u.Roles, Host: u.Host(), CreatedAt: timeOf(u.Created), Tokens: []wire.UserToken{}}
	shown.System = shown.Project == "" && shown.Host == ""
	for _, t := range u.Tokens {
		shown.Tokens = append(shown.Tokens, wire.UserToken{Name: t.Name, IssuedAt: timeOf(t.Issued)})
	}
	return shown
}

func (c *call) addUser() (response, error) {
	var body wire.AddUser
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	hash, err := c.newTokenHash(body.TokenSHA256)
	if err != nil {
		return response{}, err
	}
	if source := c.s.otherUsers(body.Name); source != "" {
		return response{}, reject(wire.CodeUserExists, "name", "the user name %s is already used by %s", excerpt(body.Name), source)
	}
	op := tree.AddUser{Name: body.Name, Project: body.Project, Roles: body.Roles, Token: cmp.Or(body.TokenName, wire.DefaultTokenName), Hash: hash}
	if len(op.Roles) == 0 {
		op.Roles = []string{policy.RoleUser}
	}
	switch {
	case body.System && body.Project != "":
		return response{}, reject(wire.CodeInvalid, "project", "a system-scoped user can't have a project")
	case !body.System && !slices.Contains(op.Roles, policy.RoleAgent):
		op.Project = cmp.Or(op.Project, defaultProject)
	}
	return c.mutateTreeOp(op)
}

func (c *call) updateUser() (response, error) {
	var body wire.UpdateUser
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.Project == "" && len(body.Roles) == 0 {
		return response{}, reject(wire.CodeInvalid, "", "the request must set \"project\", \"roles\" or both")
	}
	op := tree.UpdateUser{Name: c.r.PathValue("user"), Project: body.Project, Roles: body.Roles}
	resp, err := c.mutateTreeOp(op)
	result, _ := resp.body.(wire.Result)
	if err != nil || result.DryRun {
		return resp, err
	}
	if err := c.cancelJobsWithoutRights(op.Name, result.Index); err != nil {
		return response{}, reject(wire.CodeOutcomeUnknown, "", "the user was changed, but may have waiting jobs that can never start; retry with the same request id")
	}
	return resp, nil
}

// cancelJobsWithoutRights cancels a user's waiting submitted jobs if the user may not claim as of the given log index.
// The user's waiter can no longer end the jobs' records, and the state machine does not know the policy.
func (c *call) cancelJobsWithoutRights(name string, index uint64) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Session, index)
	if err != nil {
		return err
	}
	id := auth.Identity{User: name}
	for u := range view.Tree.Users() {
		if u.Name == name {
			id.Project, id.Roles = u.Project, u.Roles
			id.System = u.Project == ""
		}
	}
	claiming := route{action: policy.WriteConsumers, allowsHolds: true}
	if _, mayClaim := claiming.allowedAction(c.s.policy, id); mayClaim {
		return nil
	}
	var waiting []joblist.Entry
	for j := range view.Tree.Jobs() {
		if j.State == tree.JobWaiting && j.User == name {
			waiting = append(waiting, joblist.Entry{Job: j, Recorded: true})
		}
	}
	return c.proposeCancellations(waiting, shortText(cmp.Or(c.out.identity.User, "somebody")))
}

func (c *call) removeUser() (response, error) {
	release, err := c.boolParam("release")
	if err != nil {
		return response{}, err
	}
	if release && !c.s.policy.Allows(policy.WriteConsumers, c.out.identity, "") {
		return response{}, forbidden(policy.WriteConsumers)
	}
	op := tree.RemoveUser{Name: c.r.PathValue("user"), Release: release}
	dryRun, err := c.boolParam(wire.ParamDryRun)
	if err != nil {
		return response{}, err
	}
	if !dryRun {
		if err := c.cancelWaitingClaims(op); err != nil {
			return response{}, err
		}
	}
	if release {
		return c.removeUserAndClaims(op)
	}
	return c.mutateTreeOp(op)
}

// removeUserAndClaims also reports the claims that may be the user's, but were not released.
func (c *call) removeUserAndClaims(op tree.RemoveUser) (response, error) {
	resp, err := c.mutateTreeOp(op)
	result, _ := resp.body.(wire.Result)
	notFound, _ := errors.AsType[*wire.Error](err)
	if err != nil && (notFound == nil || notFound.Code != wire.CodeUserNotFound) {
		return resp, err
	}
	view, readErr := c.s.node.Read(c.r.Context(), cluster.Session, result.Index)
	if readErr != nil {
		return resp, cmp.Or[error](err, reject(wire.CodeOutcomeUnknown, "", "the user was removed, but this node has not caught up; retry with the same request id"))
	}
	result.Unowned = unownedClaims(view, op.Name, err == nil && !result.DryRun)
	if err == nil {
		return response{body: result}, nil
	}
	if len(result.Unowned) > 0 {
		notFound.Message += fmt.Sprintf("; claims that administrators made before format level %d, such as %s, have no user and must be released one by one", fsm.LevelLab, result.Unowned[0])
	}
	return resp, notFound
}

// cancelWaitingClaims takes a user's claims out of the queue, unless the removal is going to be rejected
// or replayed. It must come first, or they could be given what the removal releases.
func (c *call) cancelWaitingClaims(op tree.RemoveUser) error {
	if view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0); err != nil || !view.Unused(c.requestID) {
		return err
	}
	if trial, err := c.dryRun(tree.Txn{Ops: []tree.Op{op}}); err != nil || trial.Refused != nil {
		return err
	}
	waiting, err := c.live(c.r.Context(), cluster.LiveRequest{Owner: cluster.Owner{User: op.Name, Login: op.Name}, QueueLimit: wire.MaxQueueLimit})
	// The last goes first, or it could be served in the place of an earlier one.
	for i := len(waiting.Queue) - 1; err == nil && i >= 0; i-- {
		if item := &waiting.Queue[i]; item.User == op.Name {
			_, err = c.live(c.r.Context(), cluster.LiveRequest{Cancel: &cluster.Cancellation{ID: item.ID, By: c.out.identity.User}})
		}
	}
	return err
}

func (c *call) putUserToken() (response, error) {
	var body wire.PutUserToken
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	hash, err := c.newTokenHash(body.TokenSHA256)
	if err != nil {
		return response{}, err
	}
	onlyNew, err := c.boolParam("only_new")
	if err != nil {
		return response{}, err
	}
	op := tree.SetUserToken{User: c.r.PathValue("user"), Token: c.r.PathValue("token"), Hash: hash}
	if onlyNew {
		return c.addUserToken(op)
	}
	return c.mutateTreeOp(op)
}

// addUserToken stores a token unless its name is taken. While old members are present, the state can't
// decide that, so this node checks it just before it proposes.
func (c *call) addUserToken(op tree.SetUserToken) (response, error) {
	view, err := c.viewForRules(tree.RulesSixth)
	if err != nil {
		return response{}, err
	}
	if view.Tree.Rules() >= tree.RulesSixth {
		resp, err := c.mutateTreeOp(tree.AddUserToken(op))
		// The ID looks reused if the request's first attempt came before the upgrade.
		if err == nil || wireError(err).Code != wire.CodeRequestIDReused {
			return resp, err
		}
	} else if view.Unused(c.requestID) {
		_, _, err := view.Tree.Apply(c.s.node.Now(), tree.Txn{Ops: []tree.Op{tree.AddUserToken(op)}}, nil)
		if taken, ok := errors.AsType[*tree.Error](err); ok && taken.Code == tree.CodeUserExists {
			return response{}, reject(wire.CodeUserExists, taken.Field, "%s", taken.Message)
		}
	}
	return c.mutateTreeOp(op)
}

func (c *call) revokeUserToken() (response, error) {
	return c.mutateTreeOp(tree.SetUserToken{User: c.r.PathValue("user"), Token: c.r.PathValue("token")})
}

// newTokenHash parses the hash of a token that is to be stored. It fails on a node that would not accept
// the token. Without authentication, anybody could otherwise plant an administrator for later.
func (c *call) newTokenHash(text string) (tree.TokenHash, error) {
	if c.s.otherUsers == nil {
		return tree.TokenHash{}, reject(wire.CodeInvalid, "", "this node does not accept stored users: it must run with --auth tokens")
	}
	hash, err := usertoken.ParseHash(text)
	if err != nil {
		return hash, reject(wire.CodeInvalid, "token_sha256", "token_sha256 %v", err)
	}
	return hash, nil
}
