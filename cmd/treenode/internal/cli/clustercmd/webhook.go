package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// webhookTestPause separates the nodes' messages, because Slack and Google Chat allow one a second.
	webhookTestPause = time.Second
	// webhookTestTimeout is longer than a node waits for the receiver.
	webhookTestTimeout = 10 * time.Second
)

// webhookTest is the outcome of one node's test message.
type webhookTest struct {
	ID    string `json:"id"`
	Error string `json:"error,omitempty"`
}

func clusterTestWebhook() *cobra.Command {
	return &cobra.Command{
		Use:   "test-webhook",
		Short: "Post a test message to the lab's chat from every node",
		Long: "Have every node post a test message to its webhook, because any of them may become the leader. The exit code is 1 if " +
			"one fails. A node of \"treenode join\" reads the address from /etc/treenode/webhook, without a restart.",
		Example: "  treenode cluster test-webhook",
		Args:    cobra.NoArgs,
		RunE:    session.Run(testWebhooks),
	}
}

func testWebhooks(ctx context.Context, s *session.Session, _ []string) error {
	cluster, err := s.Members(ctx)
	if err != nil {
		return err
	}
	var tests []webhookTest
	var rows [][]string
	failed := 0
	for i, m := range cluster.Members {
		if i > 0 {
			time.Sleep(webhookTestPause)
		}
		problem, err := testWebhook(ctx, s, m)
		if err != nil {
			return err
		}
		if problem != "" {
			failed++
		}
		tests = append(tests, webhookTest{m.ID, problem})
		rows = append(rows, []string{m.ID, cmp.Or(problem, "posted")})
	}
	err = s.Show(tests, func(out io.Writer) error { return render.Table(out, []string{"node", "result"}, rows) })
	if err == nil && failed > 0 {
		return fmt.Errorf("%s could not post the message (see docs/operating/chat.md)", phrase.Count(int64(failed), "node"))
	}
	return err
}

// testWebhook returns why a member has not posted its test message, or "". An error applies to all members.
func testWebhook(ctx context.Context, s *session.Session, m wire.Member) (problem string, err error) {
	if m.API == "" {
		return cmp.Or(m.Error, "it has no API address"), nil
	}
	ctx, cancel := context.WithTimeout(client.WithEndpoint(ctx, m.API), webhookTestTimeout)
	defer cancel()
	result, err := s.TestWebhook(ctx)
	switch {
	case err == nil:
		return result.Error, nil
	case client.IsRejected(err) && client.CodeOf(err) != wire.CodeNotFound: // another service may have the member's address
		return "", err
	}
	return err.Error(), nil
}

// checkWebhooks reports the nodes that cannot post to the chat, if any node has a webhook.
func checkWebhooks(nodes []wire.Cluster, f *findings) {
	if !slices.ContainsFunc(nodes, func(n wire.Cluster) bool { return n.Webhook != nil }) {
		return
	}
	const thenTest = ", then run `treenode cluster test-webhook` (see docs/operating/chat.md)"
	for _, n := range nodes {
		switch {
		case n.Webhook == nil:
			f.Bad(verdictWarn, "webhook", n.NodeID, "this node has no webhook, so the chat gets no messages while it leads",
				"give it the same file as the other nodes"+thenTest)
		case n.Webhook.Error != "":
			f.Bad(verdictWarn, "webhook", n.NodeID, "messages do not reach the chat: "+n.Webhook.Error,
				"check the node's file with the address, and its connection to the chat"+thenTest)
		default:
			f.OK("webhook", n.NodeID, "an address is set, and no failure is known")
		}
	}
}
