package setup

import (
	"strings"
	"testing"
)

func TestAdviceForANodeThatIsNotReady(t *testing.T) {
	t.Parallel()
	a := freeNode(t, "a")
	for _, nodes := range [][]Node{{a}, {a, {"b", "127.0.0.2", a.Port}}} {
		in := &Installation{Invitation: &Invitation{Name: "a", Nodes: nodes}}
		advice := in.portAdvice(t.Context())
		for _, text := range []string{"certificates have expired", "treenode recover"} {
			if got, want := strings.Contains(advice, text), len(nodes) > 1; got != want {
				t.Errorf("%d nodes: got the advice %q, want %q in it: %t", len(nodes), advice, text, want)
			}
		}
	}
}
