package diagnosis

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestMemoryFull(t *testing.T) {
	var f Findings
	RecentEvents("n1", wire.Cluster{MemoryFull: []string{"n2", "n3"}}, &f)
	if len(f) != 1 || f[0].Verdict != wire.FindingFail || !strings.Contains(f[0].Found, "n2, n3") {
		t.Errorf("got %+v, want one failure that names n2 and n3", f)
	}
}
