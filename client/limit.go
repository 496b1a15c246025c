package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/transport/wire"
)

// SetLimit limits how much of a resource class a project's consumers may hold in
// total. Existing allocations remain. A claim that would increase the total beyond the
// limit is rejected with CodeLimitExceeded, and the error's Limit has the details.
// Claims through the Placement API count toward the limit, but are never rejected.
func (c *Client) SetLimit(ctx context.Context, project, resourceClass string, limit int64) (Result, error) {
	return c.changeLimit(ctx, http.MethodPut, project, resourceClass, wire.LimitRequest{Limit: limit})
}

// RemoveLimit removes a limit, if it exists.
func (c *Client) RemoveLimit(ctx context.Context, project, resourceClass string) (Result, error) {
	return c.changeLimit(ctx, http.MethodDelete, project, resourceClass, nil)
}

func (c *Client) changeLimit(ctx context.Context, method, project, class string, body any) (wire.Result, error) {
	if err := need("project", project); err != nil {
		return wire.Result{}, err
	}
	if err := need("resource_class", class); err != nil {
		return wire.Result{}, err
	}
	return c.mutate(ctx, method, path("limits", project, class), nil, body)
}

// Limits iterates over the limits and current usage of one project, or of all projects
// if project is empty. Iteration stops after the first error.
func (c *Client) Limits(ctx context.Context, project string) iter.Seq2[Limit, error] {
	return pages(func(after string) ([]wire.Limit, string, error) {
		q := url.Values{}
		if project != "" {
			q.Set("project", project)
		}
		if err := page(q, 0, after); err != nil {
			return nil, "", err
		}
		var resp wire.LimitsAnswer
		err := c.get(ctx, path("limits"), q, &resp)
		return resp.Limits, resp.Next, err
	})
}

// SetUserLimit is like SetLimit for what one user holds across all projects. The user EveryUser sets
// the default for each user without a limit of their own.
//
// With the class DurationClass, limit is how many seconds each of the user's expiring claims may last,
// counted from its start. A later end is rejected with CodeLimitExceeded, and a Held without an end
// expires at that time. With IdleClass, limit is for how many seconds the GPUs of the user's jobs and timed claims
// may do no work while others wait.
func (c *Client) SetUserLimit(ctx context.Context, user, resourceClass string, limit int64) (Result, error) {
	return c.changeUserLimit(ctx, http.MethodPut, user, resourceClass, wire.LimitRequest{Limit: limit})
}

// RemoveUserLimit removes a user's limit, if it exists. The default then applies to the user.
func (c *Client) RemoveUserLimit(ctx context.Context, user, resourceClass string) (Result, error) {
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
// is empty.
func (c *Client) UserLimits(ctx context.Context, user string) ([]UserLimit, error) {
	q := url.Values{}
	if user != "" {
		q.Set("user", user)
	}
	var resp wire.UserLimitsAnswer
	err := c.get(ctx, path("user-limits"), q, &resp)
	return resp.Limits, err
}
