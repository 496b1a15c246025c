package submit

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

func TestDifferingVariables(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"LR=1 SEED=1", "LR=2 SEED=1", "LR"},
		{"DEBUG=", "OTHER=", "DEBUG OTHER"},
		{"SHLVL=1 OLDPWD=/a _=/bin/x TERM=xterm KITTY_PID=1 TREENODE_TOKEN=a", "SHLVL=2 _=/bin/env LC_ALL=C TREENODE_TOKEN=b", ""},
		{"LESSON=1 LS_STEPS=1 _JAVA_OPTIONS=1 XDG_CACHE_HOME=1 LANG=de", "", "LANG LESSON LS_STEPS XDG_CACHE_HOME _JAVA_OPTIONS"},
		{"PATH=/a:/bin", "PATH=/a:/a:/bin", ""},
		{"PATH=/bin:/usr/games", "PATH=/home/ann/.vscode-server/bin/1f2e/bin/remote-cli:/bin:/usr/local/games:/usr/games", ""},
		{"PATH=/bin", "PATH=/home/ann/games:/bin", "PATH"},
		{"PATH=/a:/bin", "PATH=/bin:/a", "PATH"},
		{"TOKENIZER=bert api_key=1", "TOKENIZER=gpt api_key=1", "TOKENIZER"},
	} {
		got := differingVariables(&waiter.Variables{Values: waiter.ValuesOf(strings.Fields(c.a))}, waiter.ValuesOf(strings.Fields(c.b)))
		slices.Sort(got)
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%q and %q: got %q, want %q", c.a, c.b, got, c.want)
		}
	}
}
