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

func TestOnlyInitRenewsExpiredTokens(t *testing.T) {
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
		inv, messages := runInvite(t, "a", "--ca-dir", dir)
		_, advice, _ := strings.Cut(messages, "\n  treenode init ")
		if inv.Founds() || advice == "" {
			t.Fatalf("got founding: %t and the messages\n%s\nwant no founding, and an init command", inv.Founds(), messages)
		}
		out, _ := execute(t, NewInit(), strings.Fields(advice)...)
		if inv, _ = runInvite(t, "a", "--ca-dir", dir); !inv.Founds() {
			t.Fatalf("got an invitation that founds nothing after init printed\n%s\nwant one that founds", out)
		}
		own, err := login.Load()
		if got, want := usertoken.Hash(own.Token), inv.Node.Founding[0].TokenHash; err != nil || got != want {
			t.Errorf("logged in before: %v: got %v and a login with the hash %s, want %s", loggedIn, err, got, want)
		}
		if own.Token == c.AdminLogin().Token || !strings.Contains(out, "treenode invite b") {
			t.Errorf("got the first token, or the output\n%s\nwant a new token, and the advice to invite b", out)
		}
	}
}

// execute runs a command, and returns its two outputs.
func execute(t *testing.T, cmd *cobra.Command, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, messages bytes.Buffer
	root := &cobra.Command{}
	root.AddCommand(cmd)
	root.SetArgs(append([]string{cmd.Name()}, args...))
	root.SetOut(&out)
	root.SetErr(&messages)
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return out.String(), messages.String()
}

func runInvite(t *testing.T, args ...string) (inv *setup.Invitation, messages string) {
	t.Helper()
	out, messages := execute(t, NewInvite(), args...)
	inv, err := setup.ReadInvitation(strings.NewReader(out))
	if err != nil {
		t.Fatal(err)
	}
	return inv, messages
}
