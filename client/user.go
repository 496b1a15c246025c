package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// User is a person, a CI job or a host's agent whose tokens the cluster stores.
type User = wire.User

// UserToken describes one of a user's tokens.
type UserToken = wire.UserToken

// Users lists the stored users.
type Users = wire.Users

// AddUser is the request that Client.AddUser sends.
type AddUser = wire.AddUser

// UpdateUser is the request that Client.UpdateUser sends.
type UpdateUser = wire.UpdateUser

// PutUserToken is the request that Client.IssueToken sends.
type PutUserToken = wire.PutUserToken

// DefaultTokenName is the name of a user's token unless another one is given.
const DefaultTokenName = wire.DefaultTokenName

// Identity is who the server takes the caller for.
type Identity = wire.Identity

// NewUser describes a user for AddUser.
type NewUser struct {
	Name string
	// Project defaults to "default". With System the roles apply to the whole deployment instead.
	Project string
	System  bool
	// Roles defaults to "user".
	Roles []string
	// TokenName names the first token. It defaults to "default".
	TokenName string
}

// AddUser stores a user in the cluster and returns their token, which cannot be read again: the cluster
// receives only its hash. It fails with CodeUserExists if the name is taken, also by a token file or a
// client certificate.
//
// Only administrators manage users, and only on nodes with --auth tokens. Changes are not applied
// (CodeNotReady) while any member runs a version without stored users.
func (c *Client) AddUser(ctx context.Context, u NewUser) (token string, err error) {
	token = usertoken.New()
	body := wire.AddUser{Name: u.Name, Project: u.Project, System: u.System, Roles: u.Roles, TokenName: u.TokenName, TokenSHA256: usertoken.Hash(token)}
	if _, err := c.changeUser(ctx, http.MethodPost, path("users"), nil, body); err != nil {
		return "", err
	}
	return token, nil
}

// UpdateUser changes a user's project and roles. An empty argument leaves the value as it is.
func (c *Client) UpdateUser(ctx context.Context, user, project string, roles []string) (wire.Result, error) {
	if err := need("user", user); err != nil {
		return wire.Result{}, err
	}
	return c.changeUser(ctx, http.MethodPatch, path("users", user), nil, wire.UpdateUser{Project: project, Roles: roles})
}

// IssueToken gives a user a new token with the given name, or "default" if that is empty. An earlier
// token of that name stops working, except to renew the claims that exist now.
func (c *Client) IssueToken(ctx context.Context, user, name string) (token string, err error) {
	if err := need("user", user); err != nil {
		return "", err
	}
	if name == "" {
		name = wire.DefaultTokenName
	}
	token = usertoken.New()
	body := wire.PutUserToken{TokenSHA256: usertoken.Hash(token)}
	if _, err := c.changeUser(ctx, http.MethodPut, path("users", user, "tokens", name), nil, body); err != nil {
		return "", err
	}
	return token, nil
}

// IssueAgentToken creates or renews the credential of the agent on a host, which covers only the
// provider of that name and its descendants. The host's previous token stops working.
func (c *Client) IssueAgentToken(ctx context.Context, host string) (token string, err error) {
	if err := need("host", host); err != nil {
		return "", err
	}
	name := usertoken.AgentName(host)
	token, err = c.IssueToken(ctx, name, "")
	if CodeOf(err) == wire.CodeUserNotFound {
		return c.AddUser(ctx, NewUser{Name: name, Roles: []string{"agent"}})
	}
	return token, err
}

// RevokeToken removes one of a user's tokens.
func (c *Client) RevokeToken(ctx context.Context, user, name string) (wire.Result, error) {
	if err := need("user", user); err != nil {
		return wire.Result{}, err
	}
	if err := need("token_name", name); err != nil {
		return wire.Result{}, err
	}
	return c.changeUser(ctx, http.MethodDelete, path("users", user, "tokens", name), nil, nil)
}

// RemoveUser removes a user and their tokens. With release, the same transaction ends all their claims.
// Without it, their running jobs can renew those claims until a later call with release ends them. The
// last administrator cannot be removed (CodeLastAdministrator).
func (c *Client) RemoveUser(ctx context.Context, user string, release bool) (wire.Result, error) {
	if err := need("user", user); err != nil {
		return wire.Result{}, err
	}
	query := url.Values{}
	if release {
		query.Set("release", "true")
	}
	return c.changeUser(ctx, http.MethodDelete, path("users", user), query, nil)
}

func (c *Client) changeUser(ctx context.Context, method, route string, query url.Values, body any) (wire.Result, error) {
	return c.mutateAs(ctx, request{effect: deduplicated, method: method, path: route, query: query}, body)
}

// Users returns the stored users, sorted by name.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	var resp wire.Users
	err := c.get(ctx, path("users"), nil, &resp)
	return resp.Users, err
}

// WhoAmI returns who the server takes the caller for. Any valid credential may ask. A node of an older
// version responds with CodeNotFound.
func (c *Client) WhoAmI(ctx context.Context) (Identity, error) {
	var resp Identity
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: path("whoami")}, &resp)
	return resp, err
}
