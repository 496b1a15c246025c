package remote

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/wire"
)

func TestNodeThatIsDownGetsItsRemedy(t *testing.T) {
	c := &Conn{Cmd: AddFlags(new(cobra.Command))}
	for ready, want := range map[wire.Ready]string{
		{Reason: "the node is down", TroubleCode: string(fault.WriteNoSpace)}: "free some space",
		{Reason: "no leader is known", Code: wire.CodeNoLeader}:               "",
	} {
		got := c.hint(ProbeResult{{endpoint: "https://a:1", ready: ready, err: errors.New(ready.Reason)}})
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: got the hint %q, want %q", ready, got, want)
		}
	}
}
