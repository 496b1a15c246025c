package servecmd

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/internal/secret"
	"github.com/treenode/treenode/internal/usertoken"
)

func TestLogHidesSecrets(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		formatLog(&out, hclog.Info, format).Warn("cannot join", "address", usertoken.New()+":8779")
		if want := secret.Mask + ":8779"; !strings.Contains(out.String(), want) {
			t.Errorf("%s: got the line %q, want %q in it", format, out.String(), want)
		}
	}
}
