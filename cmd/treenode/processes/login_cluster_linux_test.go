package processes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/login"
)

// serve runs a machine's node with other data, until the machine is stopped.
func (l *initLab) serve(machine, address, dataDir string) {
	l.t.Helper()
	line := fmt.Sprintf("exec treenode serve --config %s/join/node/treenode.yaml --data-dir %s >%[1]s/log 2>&1", machine, dataDir)
	cmd := l.shell(context.WithoutCancel(l.t.Context()), "root", line)
	if err := cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	l.running[machine] = func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
	l.untilSuccess("root", "treenode health --endpoint "+address)
}

func TestLoginStaysWithItsClusterAndFindsIt(t *testing.T) {
	l := newInitLab(t)
	l.must("ops", "treenode init --admin ops --node a="+l.address(1), "")
	l.invite("ops", "treenode invite a", "a", "has joined")
	l.invite("ops", "treenode invite box", "box", "has joined")
	l.must("ops", "treenode user add ann --roles admin >ann.login; treenode backup early.archive; treenode provider create later", "")
	for _, home := range []string{"ann", "rested", "switcher"} {
		l.must(home, "treenode login <ann.login; treenode status", "")
	}
	l.must("unused", "treenode login <ann.login", "")
	l.invite("ops", "treenode invite b --node "+l.address(2), "b", "has joined")
	l.invite("ops", "treenode invite c --node "+l.address(3), "c", "has joined")
	l.wantVoters("a", "b", "c")
	for _, home := range []string{"ann", "switcher"} {
		l.untilSuccess(home, "treenode status; grep "+l.address(3)+" "+home+"/treenode/members-*")
	}
	l.untilSuccess("root", "grep "+l.address(3)+" box/join/run/cluster")
	l.stop("a")
	l.wantVoters("b", "c")
	l.untilSuccess("ops", "treenode cluster remove a")

	// Logins that know only the first node find the others through the agent.
	const onBox, show = "export TREENODE_RUN_DIR=box/join/run; ", "treenode provider show later"
	l.must("rested", onBox+"! "+show+" --timeout 1s --endpoint "+l.address(1), "not responding")
	l.must("rested", onBox+show, "later")
	l.must("unused", onBox+"treenode login --status", "ann")
	line, err := login.Parse(l.must("rested", "treenode user add bob 2>/dev/null", ""))
	if err != nil || slices.Contains(line.Endpoints, l.address(1)) {
		t.Errorf("got the login %v and %v, want one without the removed node", line, err)
	}

	// A trial of a restore at the first node's address gets only those who log in again.
	l.must("root", "treenode restore early.archive --node-id a --data-dir trial", "login --set-endpoints")
	l.serve("a", l.address(1), "trial")
	if out, _ := l.try("ann", "treenode doctor"); !strings.Contains(out, "belongs to another cluster") || strings.Contains(out, " a answers") {
		t.Errorf("doctor: got\n%s\nwant it to examine the saved cluster, and to report the other", out)
	}
	l.must("switcher", show, "Logging in again")
	l.must("switcher", "treenode login <ann.login; ! "+show, "later")
	l.must("ann", show+"; "+show, "later")
	l.must("ops", "treenode invite box2 >/dev/null", "")
	l.must("ann", "treenode user list", "agent:box2")

	// A cluster that is recovered at a learned address needs new endpoints.
	for _, machine := range []string{"a", "b", "c"} {
		l.stop(machine)
	}
	l.must("root", "treenode recover --data-dir c/join/data --accept-data-loss", "login --set-endpoints")
	l.serve("c", l.address(3), "c/join/data")
	remedy := "treenode login --set-endpoints " + l.address(3)
	l.must("ann", "! "+show+" --timeout 2s", remedy)
	l.must("ann", remedy+"; "+show, "later")

	// Without its saved cluster, a login follows the one at its configured endpoint.
	l.stop("c")
	l.serve("a", l.address(1), "trial")
	l.must("rested", onBox+"treenode provider create after-the-restore", "")
}
