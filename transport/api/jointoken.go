package api

import (
	"math"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/wire"
)

func (c *call) listJoinTokens() (response, error) {
	tokens, err := c.s.node.JoinTokens(c.r.Context())
	if err != nil {
		return response{}, err
	}
	resp := wire.JoinTokens{Tokens: []wire.JoinToken{}}
	for _, t := range tokens {
		resp.Tokens = append(resp.Tokens, showJoinToken(t))
	}
	return response{body: resp}, nil
}

func (c *call) makeJoinToken() (response, error) {
	var body wire.MakeJoinToken
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.LifeSeconds <= 0 || body.LifeSeconds > math.MaxInt32 {
		return response{}, reject(wire.CodeInvalid, "life_seconds", "%d; a token lives from a minute to 30 days", body.LifeSeconds)
	}
	token, secret, err := c.s.node.MakeJoinToken(c.originContext(), body.Node, time.Duration(body.LifeSeconds)*time.Second)
	if err != nil {
		return response{}, err
	}
	// The response contains a secret and must not be cached.
	c.out.Header().Set("Cache-Control", "no-store")
	return response{body: wire.MadeJoinToken{JoinToken: showJoinToken(token), Token: secret}}, nil
}

func (c *call) revokeJoinToken() (response, error) {
	return c.clusterResponse(c.s.node.RevokeJoinToken(c.originContext(), c.r.PathValue("id")))
}

func showJoinToken(t cluster.JoinToken) wire.JoinToken {
	token := wire.JoinToken{ID: t.ID, Node: t.Node, By: t.By, Made: t.Made, Expires: t.Expires, UsedBy: t.UsedBy}
	if !t.Used.IsZero() {
		token.Used = &t.Used
	}
	return token
}
