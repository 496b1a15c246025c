package clustercmd

import (
	"cmp"
	"fmt"
	"iter"
	"time"

	"github.com/treenode/treenode/internal/holdrule"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// checkStuckJobs names the jobs that should have stopped by the cluster's time now, but still renew their claims. It
// stops at an error, because some roles may not list holds, and other checks report a failing cluster.
func checkStuckJobs(holds iter.Seq2[wire.Hold, error], now time.Time, f *findings) {
	for h, err := range holds {
		if err != nil || h.Until == nil || h.LeaseSeconds == 0 {
			continue
		}
		late := now.Sub(*h.Until) - time.Duration(h.GraceSeconds+h.UncertainSeconds)*time.Second
		if late <= holdrule.StuckAfter {
			continue
		}
		details := cmp.Or(h.Details, &wire.ConsumerDetails{})
		f.Bad(verdictWarn, "jobs", jobid.Of(h.Consumer),
			fmt.Sprintf("the job of %s on %s should have ended %v ago, but still has its claim",
				cmp.Or(h.User, "an unknown user"), cmp.Or(details.Host, "an unknown host"), late.Truncate(time.Second)),
			"kill the processes that the job's log names; if one survives SIGKILL, drain and reboot the machine")
	}
}
