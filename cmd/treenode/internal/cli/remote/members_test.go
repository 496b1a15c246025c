package remote

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/memberfile"
)

func TestNextCommandReportsASwitchOnce(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	l := login.Login{Endpoints: []string{"a:1"}, Token: "secret"}
	if err := l.Save(); err != nil {
		t.Fatal(err)
	}
	var w memberfile.Writer
	left := memberfile.State{Cluster: "production", Members: []string{"https://b:1", "https://c:1"}, Preferred: "https://a:1"}
	w.Save(memberfile.LeftPath(memberfile.Path(loginDir(), l.Endpoints)), left)
	w.Wait(time.Minute)
	run := func(args ...string) string {
		connect := func(cmd *cobra.Command, _ []string) error {
			_, err := Connect(cmd, nil)
			return err
		}
		cmd := AddFlags(&cobra.Command{Use: "treenode", RunE: connect})
		cmd.ValidArgsFunction = func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
			_ = connect(cmd, nil)
			return nil, cobra.ShellCompDirectiveDefault
		}
		var stderr strings.Builder
		cmd.SetOut(io.Discard)
		cmd.SetErr(&stderr)
		cmd.SetArgs(append(args, "--token-over-http", ""))
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		return stderr.String()
	}
	run(cobra.ShellCompRequestCmd) // the shell hides its output
	if got := run(); !strings.Contains(got, "left cluster production") || !strings.HasSuffix(got, "treenode login --set-endpoints b:1,c:1\n") {
		t.Errorf("got %q, want the former cluster and the way back", got)
	}
	if got := run(); got != "" {
		t.Errorf("the second command: got %q, want no warning", got)
	}
}
