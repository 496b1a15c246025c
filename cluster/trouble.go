package cluster

import (
	"errors"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/internal/fault"
)

// Trouble describes the current or most recent fault of a supervised node.
type Trouble struct {
	// Cause describes the failure. State describes the recovery in progress, and is empty once the node
	// is up again.
	Cause, State string
	// Failures counts consecutive failures.
	Failures int
	Since    time.Time
	err      error
	code     fault.Code
}

// setTrouble publishes a fault and its recovery state, and logs them if they changed.
func (s *Supervised) setTrouble(cause error, state string) { s.setBlocked(cause, state, nil) }

// setBlocked is like setTrouble. If obstacle is not nil, it prevents the recovery, and counts for the code.
func (s *Supervised) setBlocked(cause error, state string, obstacle error) {
	prev := s.trouble.Load()
	if damage := datadir.AsCorruption(cause); damage != nil {
		cause = damage // names the file and the position
	}
	next := &Trouble{Cause: cause.Error(), State: state, Failures: s.starts.Failures, Since: time.Now(), err: cause, code: faultOf(errors.Join(obstacle, cause))}
	if prev != nil && prev.Cause == next.Cause && prev.State != "" {
		next.Since = prev.Since
		if prev.State == next.State {
			return
		}
	}
	s.trouble.Store(next)
	if state != "" && !errs.IsGivenUp(cause) {
		s.config.Logger.Warn("the node is not serving requests", "cause", next.Cause, "state", state)
	}
}

// markRecovered records that the node is up again.
func (s *Supervised) markRecovered() {
	if prev := s.trouble.Load(); prev != nil && errs.IsGivenUp(prev.err) {
		s.trouble.Store(nil) // joining another cluster is not a fault
	} else if prev != nil {
		next := *prev
		next.State = ""
		s.trouble.Store(&next)
		s.config.Logger.Info("the node is running again", "after", prev.Cause)
	}
}
