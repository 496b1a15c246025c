//go:build failpoints

package processes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// One clock is wrong: it is named, and no other, whichever node is asked. Then a node panics.
func TestAdviceOnClocksAndPanics(t *testing.T) {
	t.Parallel()
	w := startAdviceCluster(t, 3)
	n3, clock := w.cluster.Nodes[2], filepath.Join(t.TempDir(), "clock")
	set := func(text string) {
		t.Helper()
		if err := os.WriteFile(clock+".new", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(clock+".new", clock); err != nil {
			t.Fatal(err)
		}
	}
	w.stop(n3)
	n3.Use(n3.Binary, slices.Concat(n3.Env, []string{"TREENODE_CLOCK_FILE=" + clock})...)
	w.start(n3)
	for _, offset := range []string{"2h", "-2h", "10s"} {
		set(time.Now().Format(time.RFC3339Nano) + " " + offset + " 1")
		for range w.cluster.Nodes { // each is asked first
			w.wantAdvice(n3, " the other nodes' clocks", "run chrony or systemd-timesyncd on all nodes")
		}
		for i := range w.cluster.Nodes {
			all, _ := w.doctor(i)
			for _, f := range all {
				if f.Check == "clock" && f.Verdict != wire.FindingOK && f.About != n3.ID {
					t.Errorf("a clock that is right is blamed: %+v", f)
				}
			}
		}
	}
	set("")
	w.waitHealthy("after a clock was wrong")

	set("no time")
	<-n3.Exited()
	set("")
	w.start(n3)
	w.wantAdvice(n3, "panic: ", "keep last-crash.log from the node's data directory")
	if b, err := os.ReadFile(filepath.Join(n3.Dir, "last-crash.log")); err != nil || !strings.Contains(string(b), "no time") {
		t.Errorf("%v: last-crash.log says %q", err, b)
	}
	w.waitHealthy("after a panic")
}
