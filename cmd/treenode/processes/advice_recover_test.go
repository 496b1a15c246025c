package processes

import (
	"os"
	"testing"

	"github.com/treenode/treenode/internal/slowtest"
	"github.com/treenode/treenode/transport/diagnosis"
)

// One of two nodes gets an old copy of its directory, and can never be rebuilt. The doctor's advice ends the
// outage, and loses nothing.
func TestAdviceForLostMajority(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	w := startAdviceCluster(t, 2)
	n1, n2 := w.cluster.Nodes[0], w.cluster.Nodes[1]
	if err := w.restoreOldCopy(n2); err != nil {
		t.Fatal(err)
	}
	const found = "waiting does not help"
	w.wantAdvice(n2, found, diagnosis.Remedy("await_recovery", ""))
	fix := w.adviceFor(n1, found)
	if want := diagnosis.Remedy("majority_lost", ""); fix != want {
		t.Fatalf("got the advice %q, want %q", fix, want)
	}
	w.stop(n1)
	w.stop(n2)
	w.runAdvice(n1, commands.FindStringSubmatch(fix)[1])
	if err := os.RemoveAll(n2.Dir); err != nil {
		t.Fatal(err)
	}
	w.start(n1)
	w.start(n2)
	w.waitHealthy("after the recovery")
	if _, errs, code := run(t, "provider", "show", "after the copy", "--endpoint", n2.API); code != 0 {
		t.Errorf("got exit code %d, want the last provider: %s", code, errs)
	}
}
