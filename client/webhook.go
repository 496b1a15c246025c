package client

import (
	"context"
	"net/http"

	"github.com/treenode/treenode/transport/wire"
)

// TestWebhook has one node post a test message to its webhook; WithEndpoint selects the node. If the node has no
// webhook, or the message was not accepted, the result's Error says so. Each call posts another message.
func (c *Client) TestWebhook(ctx context.Context) (Webhook, error) {
	var resp wire.Webhook
	err := c.send(ctx, request{effect: unrepeatable, method: http.MethodPost, path: path("node", "webhook", "test")}, &resp)
	return resp, err
}
