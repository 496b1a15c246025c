package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

const printVariable = "TREENODE_TEST_PRINT"

func TestMain(m *testing.M) {
	if text := os.Getenv(printVariable); text != "" {
		fmt.Print(os.ExpandEnv(text))
		return
	}
	m.Run()
}

func TestSettings(t *testing.T) {
	long := "/" + strings.Repeat("x", 100)
	for _, c := range []struct {
		name, arg, tempDir string
		inherited          []string
		want               string
	}{
		{"short directory", "-test.v", "/scratch", nil, ",,/scratch"},
		{"long directory", "-test.v", long, nil, ",,/tmp"},
		{"long directory in a public one", "-test.v", "/var/tmp" + long, nil, ",,/var/tmp"},
		{"child that runs tests", "-test.v", long, os.Environ(), "token,cloud," + long},
		{"child that acts as treenode", "status", long, nil, "token,cloud," + long},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], c.arg)
		cmd.Env = append(c.inherited, "TREENODE_TOKEN=token", "OS_CLOUD=cloud", "TMPDIR="+c.tempDir, printVariable+"=$TREENODE_TOKEN,$OS_CLOUD,$TMPDIR")
		if got, err := cmd.Output(); err != nil || string(got) != c.want {
			t.Errorf("%s: got %q and the error %v, want %q", c.name, got, err, c.want)
		}
	}
}
