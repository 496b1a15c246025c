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

func TestOnlyYesConfirms(t *testing.T) {
	for answer, want := range map[string]bool{"y\n": true, " YES \n": true, "": false, "\n": false, "n\n": false, "yesterday\n": false, "no\nyes\n": false} {
		cmd := AddFlags(&cobra.Command{})
		cmd.SetIn(strings.NewReader(answer))
		cmd.SetOut(new(strings.Builder))
		if got := Offline(cmd, "").Confirm("Remove?"); got != want {
			t.Errorf("the answer %q: got %t, want %t", answer, got, want)
		}
	}
}
