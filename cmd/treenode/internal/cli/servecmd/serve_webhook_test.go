package servecmd

import (
	"os"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
)

func TestWebhookAddressInPlaceOfItsFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("conf.d", 0o700); err != nil {
		t.Fatal(err)
	}
	for text, isRejected := range map[string]bool{
		"https://chat.example/s3cret": true,
		"chat.example/hooks/s3cret":   true,
		"chat:8065/hooks/s3cret":      true,
		"ann:s3cret@chat":             true,
		"":                            false,
		"webhook.txt":                 false,
		"conf.d/webhook":              false,
		"../webhook":                  false,
		"/etc/treenode@1/webhook":     false,
	} {
		err := applyWebhookFile(&server.Config{WebhookFile: text}, "")
		if (err != nil) != isRejected || (err != nil && strings.Contains(err.Error(), "s3cret")) {
			t.Errorf("%q: got %v, want a rejection that does not quote it: %t", text, err, isRejected)
		}
	}
}
