package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// Digest returns the SHA-256 of one node's state; WithEndpoint selects the node. Nodes
// that have applied the same index have the same digest.
func (c *Client) Digest(ctx context.Context) (wire.Digest, error) {
	var resp wire.Digest
	err := c.get(ctx, path("digest"), nil, &resp)
	return resp, err
}

// Cluster returns one node's view of the cluster. The node does not contact the
// others, so Members is empty. With WithEndpoint, the node may belong to a cluster
// other than the client's; the response has its cluster ID.
func (c *Client) Cluster(ctx context.Context) (wire.Cluster, error) {
	return c.cluster(ctx, nil)
}

// Members is like Cluster, but also queries the status of every member.
func (c *Client) Members(ctx context.Context) (wire.Cluster, error) {
	return c.cluster(ctx, url.Values{"members": {"true"}})
}

func (c *Client) cluster(ctx context.Context, q url.Values) (wire.Cluster, error) {
	var resp wire.Cluster
	err := c.send(ctx, request{
		effect: repeatable, method: http.MethodGet, path: path("cluster"), query: q, anyCluster: settingsOf(ctx).endpoint != "",
	}, &resp)
	return resp, err
}

// Metrics returns one node's metrics in the Prometheus text format; WithEndpoint
// selects the node.
func (c *Client) Metrics(ctx context.Context) ([]byte, error) {
	var text []byte
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: "/metrics"}, &text)
	return text, err
}

// AddMember adds a node to the cluster. An error of kind unknown has no request ID;
// call Members to see what happened.
func (c *Client) AddMember(ctx context.Context, m wire.AddMember) error {
	return c.changeMembers(ctx, http.MethodPost, path("cluster", "members"), m)
}

// RemoveMember removes a node, given by node ID or Raft ID, from the cluster. An error
// of kind unknown has no request ID; call Members to see what happened.
func (c *Client) RemoveMember(ctx context.Context, id string) error {
	if err := need("id", id); err != nil {
		return err
	}
	return c.changeMembers(ctx, http.MethodDelete, path("cluster", "members", id), nil)
}

// TransferLeadership transfers leadership to a member or, if to is empty, to the most
// up-to-date voter. An error of kind unknown has no request ID; call Cluster to see
// the current leader.
func (c *Client) TransferLeadership(ctx context.Context, to string) error {
	return c.changeMembers(ctx, http.MethodPost, path("cluster", "transfer"), wire.Transfer{To: to})
}

// LogLevels returns one node's log levels; WithEndpoint selects the node.
func (c *Client) LogLevels(ctx context.Context) (wire.LogLevels, error) {
	var resp wire.LogLevels
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: path("node", "log-level")}, &resp)
	return resp, err
}

// SetLogLevel changes one node's log level until its process exits; WithEndpoint
// selects the node. The call is idempotent.
func (c *Client) SetLogLevel(ctx context.Context, l wire.SetLogLevel) (wire.LogLevels, error) {
	var resp wire.LogLevels
	b, err := encode(l)
	if err != nil {
		return resp, err
	}
	err = c.send(ctx, request{effect: unrepeatable, method: http.MethodPut, path: path("node", "log-level"), body: b}, &resp)
	return resp, err
}

// MakeJoinToken creates a token that lets one new node join. Its lifetime must be
// between one minute and 30 days. If node is not empty, only the node with that ID can
// use it. The secret in Token cannot be retrieved again.
func (c *Client) MakeJoinToken(ctx context.Context, node string, life time.Duration) (wire.MadeJoinToken, error) {
	var made wire.MadeJoinToken
	body, err := encode(wire.MakeJoinToken{Node: node, LifeSeconds: int64(life / time.Second)})
	if err != nil {
		return made, err
	}
	err = c.send(ctx, request{effect: unrepeatable, method: http.MethodPost, path: path("cluster", "join-tokens"), body: body}, &made)
	return made, err
}

// JoinTokens lists the join tokens. Used and expired tokens are listed for a week.
func (c *Client) JoinTokens(ctx context.Context) (wire.JoinTokens, error) {
	var resp wire.JoinTokens
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: path("cluster", "join-tokens")}, &resp)
	return resp, err
}

// RevokeJoinToken removes a token. A node that has already joined with it remains a
// member.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	if err := need("id", id); err != nil {
		return err
	}
	return c.changeMembers(ctx, http.MethodDelete, path("cluster", "join-tokens", id), nil)
}

func (c *Client) changeMembers(ctx context.Context, method, route string, body any) error {
	b, err := encode(body)
	if err != nil {
		return err
	}
	return c.send(ctx, request{effect: unrepeatable, method: method, path: route, body: b}, nil)
}
