package cmdutil

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
)

func TestVariablesWithIDsAreKnown(t *testing.T) {
	t.Setenv("TREENODE_IDS_CUSTOM_VLAN", "101")
	t.Setenv("TREENODE_IDZ", "101")
	var log strings.Builder
	WarnUnknownVariables(&cobra.Command{}, hclog.New(&hclog.LoggerOptions{Output: &log}))
	if got := log.String(); strings.Contains(got, "TREENODE_IDS_") || !strings.Contains(got, "TREENODE_IDZ") {
		t.Errorf("got the warnings %q, want one about TREENODE_IDZ and none about the ids", got)
	}
}
