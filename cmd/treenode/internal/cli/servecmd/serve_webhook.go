package servecmd

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
)

// applyWebhookFile checks --webhook-file, and sets its default. With that default, an installed node needs neither a new
// option nor a restart to get a webhook.
func applyWebhookFile(c *server.Config, configFile string) error {
	if looksLikeAddress(c.WebhookFile) { // as a path, the secret would appear in errors
		return cmdutil.SettingErrorf("webhook-file", "give the absolute path of a file that has the address, not the address itself")
	}
	if c.WebhookFile == "" && configFile != "" {
		c.WebhookFile = filepath.Join(filepath.Dir(configFile), "webhook")
		c.WebhookOptional = true
	}
	return nil
}

// looksLikeAddress reports whether text is a URL, even one without its scheme, rather than a path.
func looksLikeAddress(text string) bool {
	if strings.Contains(text, "://") {
		return true
	}
	host, _, hasPath := strings.Cut(text, "/")
	if _, err := os.Lstat(host); err == nil {
		return false
	}
	return strings.ContainsAny(host, ":@?") || (hasPath && strings.Contains(host, "."))
}
