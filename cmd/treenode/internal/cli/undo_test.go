package cli

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/slowtest"
)

// The printed undo gives each claim the time that it had left, and no end to one that had none.
func TestUndoRestoresEnds(t *testing.T) {
	slowtest.Skip(t)
	for _, released := range [][]string{{"short", "long", "endless"}, {"long"}} {
		n := furnished(t)
		succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "short", "--for", "10m")
		succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "long", "--for", "49h25m")
		succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "endless")
		before, start := n.Node.View().Tree, time.Now()
		_, line, _ := strings.Cut(succeed(t, n, append([]string{"claim", "release"}, released...)...), "To undo it:\n  ")
		line, _, _ = strings.Cut(line, "\n")
		if printf, piped := strings.CutSuffix(line, " | treenode txn -f -"); piped {
			text, err := exec.CommandContext(t.Context(), "sh", "-c", printf).Output()
			if err != nil {
				t.Fatal(err)
			}
			succeed(t, n, "txn", "-f", applied(t, string(text)))
		} else {
			succeed(t, n, strings.Fields(strings.TrimPrefix(line, "treenode "))...)
		}
		after := n.Node.View().Tree
		for _, name := range released {
			id, there := after.Named(tree.OfConsumer, name)
			was, _ := before.HoldOf(id)
			is, _ := after.HoldOf(id)
			if moved := time.Duration(is.Until-was.Until) * time.Microsecond; !there || moved.Abs() > time.Since(start)+2*time.Second {
				t.Errorf("%s: exists %v, its end moved by %v", name, there, moved)
			}
		}
	}
}

// A member may read only holds, and the undo must still name each provider once.
func TestUndoOfMembersReplace(t *testing.T) {
	n := furnished(t)
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Auth-Token", "eva:ml")
		r.Header.Set("X-Roles", "member")
		store.ServeHTTP(w, r)
	})
	succeed(t, n, "claim", "replace", uuidB, "node1_NUMA0:VCPU=1", "--for", "10m")
	out := succeed(t, n, "claim", "replace", uuidB, "node1_NUMA0:VCPU=2")
	if want := "treenode claim replace " + uuidB + " node1_NUMA0:VCPU=1\n"; !strings.Contains(out, want) {
		t.Errorf("the output lacks %q:\n%s", want, out)
	}
}
