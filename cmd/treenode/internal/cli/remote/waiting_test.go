package remote

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// The hint appears only if no endpoint was configured.
func TestEndpointHint(t *testing.T) {
	t.Setenv(cmdutil.EndpointsVariable, "")
	cmd := AddFlags(&cobra.Command{Use: "tree"})
	if got := (&Session{Cmd: cmd}).endpointHint(nodeUnresponsive + "\n"); !strings.Contains(got, cmdutil.EndpointsVariable) {
		t.Errorf("told %q", got)
	}
	if err := cmd.ParseFlags([]string{"--endpoint", "127.0.0.1:1"}); err != nil {
		t.Fatal(err)
	}
	if got := (&Session{Cmd: cmd}).endpointHint(nodeUnresponsive + "\n"); got != "" {
		t.Errorf("told %q, though it was said where", got)
	}
}
