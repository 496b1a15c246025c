package clustercmd

import (
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// checkIdleLimit names the hosts with a GPU on which the idle limit cannot act. It reports nothing without such a limit.
func checkIdleLimit(hosts []wire.HostStatus, f *findings) {
	var reasons render.Reasons
	for _, h := range hosts {
		for _, g := range h.GPUs {
			reasons.Add(g.IdleExempt, h.Name)
		}
	}
	for _, reason := range reasons {
		f.Bad(verdictWarn, "idle limit", "", "the idle limit cannot stop jobs on GPUs of "+reason.List()+", because "+reason.Text,
			"remove the cause, or look for forgotten jobs there with `treenode status --idle` (see docs/operating/usage-limits.md, \"Idle GPUs\")")
	}
}
