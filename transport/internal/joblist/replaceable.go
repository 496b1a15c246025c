package joblist

import (
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// IsReplaceable reports whether wire.JobQuery.Replaceable selects a job.
func (src *Source) IsReplaceable(e *Entry) bool {
	switch {
	case e.RetriedAs != 0 || e.Dismissed:
		return false
	case e.State == tree.JobDone:
		return src.Now-e.Ended >= tree.Time(jobid.CountsFor.Microseconds())
	}
	return e.State.Ended() || src.State.CanceledByOwner(e.Job)
}
