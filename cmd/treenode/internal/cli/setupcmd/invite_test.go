package setupcmd

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/usertoken"
)

func TestLateInvitationLogsInToItsCluster(t *testing.T) {
	for _, loggedIn := range []bool{true, false} {
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		c, err := setup.NewCluster("ops", []setup.Node{{Name: "a", Host: "127.0.0.2", Port: 28778}, {Name: "b", Host: "127.0.0.3", Port: 28778}})
		if err != nil {
			t.Fatal(err)
		}
		c.FoundingRenewed = time.Now().AddDate(-1, 0, 0)
		c.Machines["b"] = setup.Machine{AgentToken: c.Machines["b"].AgentToken, Invited: c.FoundingRenewed}
		dir := t.TempDir()
		if err = c.Create(dir); err == nil && loggedIn {
			err = c.AdminLogin().Save()
		}
		if err != nil {
			t.Fatal(err)
		}
		var out, messages bytes.Buffer
		root := &cobra.Command{}
		root.AddCommand(NewInvite())
		root.SetArgs([]string{"invite", "a", "--ca-dir", dir})
		root.SetOut(&out)
		root.SetErr(&messages)
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		inv, err := setup.ReadInvitation(&out)
		if err != nil {
			t.Fatal(err)
		}
		own, err := login.Load()
		if got, want := usertoken.Hash(own.Token), inv.Node.Founding[0].TokenHash; err != nil || got != want {
			t.Errorf("logged in before: %v: got %v and a login with the hash %s, want %s", loggedIn, err, got, want)
		}
		for _, want := range []string{"treenode invite b", "it may reject the token of a"} {
			if got := messages.String(); !strings.Contains(got, want) {
				t.Errorf("got the messages\n%s\nwant the advice %q", got, want)
			}
		}
	}
}
