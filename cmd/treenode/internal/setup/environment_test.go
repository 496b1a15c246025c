package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestReadAgentEnvironment(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"# A=1\nTREENODE_CACERT=/a b/ca\nNO_PROXY = 'x'\n":      `["TREENODE_CACERT=/a b/ca" "NO_PROXY=x"] [] 0 false`,
		"AGENT_OPTIONS=--ignore-program ollama,obs*\n":          `[] ["--ignore-program" "ollama,obs*"] 0 false`,
		"AGENT_OPTIONS=-x\nAGENT_OPTIONS=\"--parent 'r 1'\"\n":  `[] ["--parent" "r 1"] 1 false`,
		"AGENT_OPTIONS=--no-locks \\\r\n  --parent=\"r 1\"\r\n": `[] ["--no-locks" "--parent=r 1"] 0 false`,
		"export AGENT_OPTIONS=--no-locks\n--no-locks\n":         `[] [] 2 false`,
		"AGENT_OPTIONS=--parent 'r\n":                           `[] [] 0 true`,
	} {
		path := filepath.Join(t.TempDir(), "environment")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		env, err := readAgentEnvironment(path)
		if got := fmt.Sprintf("%q %q %d %t", env.variables, env.options, len(env.warnings), err != nil); got != want {
			t.Errorf("%q: got the variables, options, warnings and failure %s, want %s", text, got, want)
		}
	}
}
