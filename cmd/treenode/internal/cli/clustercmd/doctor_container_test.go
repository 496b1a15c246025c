package clustercmd

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

func TestAdviceForContainersNeedsNoSystemd(t *testing.T) {
	var f findings
	for _, code := range []fault.Code{fault.ConnectionRefused, fault.Unreachable} {
		diagnosis.Member(wire.Member{ID: "n2", ErrorCode: string(code)}, 0, &f)
	}
	for _, code := range []fault.Code{fault.DirectoryLost, fault.NewerFormat, fault.Removed, fault.Killed, fault.Other} {
		diagnosis.TroubleOf(wire.Member{ID: "n2", Trouble: string(code), TroubleCode: string(code)}, &f)
	}
	adviseForContainers(f)
	for _, one := range f {
		if strings.Contains(one.Fix, "systemctl") || strings.Contains(one.Fix, "journalctl") {
			t.Errorf("got the fix %q, want one without systemctl and journalctl", one.Fix)
		}
	}
}
