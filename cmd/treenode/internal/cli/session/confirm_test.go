package session

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

func TestConfirmWithTokenOnStandardInput(t *testing.T) {
	cmd := AddFlags(&cobra.Command{})
	var errs strings.Builder
	cmd.SetIn(strings.NewReader("yes\n"))
	cmd.SetErr(&errs)
	if err := cmd.ParseFlags([]string{"--token-file", "-"}); err != nil {
		t.Fatal(err)
	}
	remote.ReserveInput(cmd)
	if confirmed := Offline(cmd, "").Confirm("Remove?"); confirmed || !strings.Contains(errs.String(), "add --yes") {
		t.Errorf("got confirmation %v and %q, want none, and the advice to add --yes", confirmed, errs.String())
	}
}
