package server

import (
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cmd/treenode/internal/node/notify"
)

// newNotifier returns the sender of the messages to the chat, or nil if the node cannot have a webhook.
func newNotifier(c Config, certificates func() []peer.Certificate) *notify.Notifier {
	if c.WebhookFile == "" {
		return nil
	}
	config := notify.Config{File: c.WebhookFile, Optional: c.WebhookOptional, NodeID: c.NodeID, Certificates: certificates, Logger: c.Logger.Named("webhook")}
	if c.backups != nil {
		config.Backups = c.backups.Status
	}
	return notify.New(config)
}
