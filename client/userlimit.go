package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/transport/wire"
)

// SetUserLimit is like SetLimit for what one user holds across all projects. The user EveryUser sets
// the default for each user without a limit of their own.
//
// With the class DurationClass, limit is how many seconds each of the user's expiring claims may last,
// counted from its start. A later end is rejected with CodeLimitExceeded, and a Held without an end
// expires at that time.
//
// The call is not applied (CodeNotReady) while any member runs a version without user limits.
func (c *Client) SetUserLimit(ctx context.Context, user, resourceClass string, limit int64) (wire.Result, error) {
	return c.changeUserLimit(ctx, http.MethodPut, user, resourceClass, wire.LimitRequest{Limit: limit})
}

// RemoveUserLimit removes a user's limit, if it exists. The default then applies to the user.
func (c *Client) RemoveUserLimit(ctx context.Context, user, resourceClass string) (wire.Result, error) {
	return c.changeUserLimit(ctx, http.MethodDelete, user, resourceClass, nil)
}

func (c *Client) changeUserLimit(ctx context.Context, method, user, class string, body any) (wire.Result, error) {
	if err := need("user", user); err != nil {
		return wire.Result{}, err
	}
	if err := need("resource_class", class); err != nil {
		return wire.Result{}, err
	}
	return c.mutate(ctx, method, path("user-limits", user, class), nil, body)
}

// UserLimits returns the limits that apply to a user, including defaults, or all user limits if user
// is empty. A node of an older version responds with CodeNotFound.
func (c *Client) UserLimits(ctx context.Context, user string) ([]wire.UserLimit, error) {
	q := url.Values{}
	if user != "" {
		q.Set("user", user)
	}
	var resp wire.UserLimitsAnswer
	err := c.get(ctx, path("user-limits"), q, &resp)
	return resp.Limits, err
}
