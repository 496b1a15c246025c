package api

import (
	"net/http"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// userLimitRoutes manage the limits of users. They are separate from limitRoutes, whose clients expect
// every limit to have a project.
func userLimitRoutes() []route {
	return []route{
		readRoute("/v1/user-limits", wire.UserLimitsAnswer{}, (*call).listUserLimits, "user"),
		writeRoute(http.MethodPut, "/v1/user-limits/{user}/{class}", wire.LimitRequest{}, (*call).setUserLimit),
		writeRoute(http.MethodDelete, "/v1/user-limits/{user}/{class}", nil, (*call).removeUserLimit),
	}
}

func (c *call) setUserLimit() (response, error) {
	var body wire.LimitRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.changeUserLimit(&body.Limit)
}

func (c *call) removeUserLimit() (response, error) { return c.changeUserLimit(nil) }

func (c *call) changeUserLimit(limit *int64) (response, error) {
	op := &wire.SetUserLimit{User: c.r.PathValue("user"), ResourceClass: c.r.PathValue("class"), Limit: limit}
	return c.mutateOps("", nil, wire.Op{SetUserLimit: op})
}

func convertUserLimit(l wire.SetUserLimit) (tree.Op, *wire.Error) {
	op := tree.SetUserLimit{User: l.User, Class: l.ResourceClass, Amount: tree.NoLimit}
	if l.Limit == nil {
		return op, nil
	}
	op.Amount = *l.Limit
	if op.Amount < 0 {
		return nil, reject(wire.CodeInvalid, "limit", "the limit is %d; it must not be negative", op.Amount)
	}
	return op, nil
}

// listUserLimits lists all user limits, or those that apply to one user. The state bounds their number,
// so the list has no pages.
func (c *call) listUserLimits() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	var limits []tree.UserLimit
	if user := c.query.Get("user"); user != "" {
		limits = view.Tree.UserLimitsOf(user)
	} else {
		limits = view.Tree.UserLimits()
	}
	return listResponse(stateOf(view), "limits", limits, func(l tree.UserLimit) wire.UserLimit {
		return wire.UserLimit{User: l.User, ResourceClass: l.Class, Limit: l.Amount, Used: l.Used, Default: l.Default}
	}, ""), nil
}
