package timerslack

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

const printSlackEnv = "TREENODE_TEST_SHOW_SLACK"

func TestMain(m *testing.M) {
	if os.Getenv(printSlackEnv) == "" {
		os.Exit(m.Run())
	}
	// Without privileges, only the main thread may read /proc/self/timerslack_ns.
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	_, marked := os.LookupEnv(reexecEnv)
	fmt.Println(slack, err, marked, os.Args[1:])
}

// The serve command gets the raised slack, its original arguments and no marker
// variable. Other commands keep the slack that they inherited.
func TestOnlyServeSetsTimerSlack(t *testing.T) {
	for command, want := range map[string]string{
		"serve": "1000000 <nil> false [serve --node-id n1]\n",
		"dev":   "50000 <nil> false [dev --node-id n1]\n",
	} {
		c := exec.CommandContext(t.Context(), os.Args[0], command, "--node-id", "n1")
		c.Env = append(os.Environ(), printSlackEnv+"=1")
		if out, err := c.CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("%s: %v: %q, want %q", command, err, out, want)
		}
	}
}
