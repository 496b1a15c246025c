package candidates

import (
	"math"

	"github.com/treenode/treenode/fsm/tree"
)

// CheckProjectLimit returns the error for a project that would exceed a limit by claiming the
// request the given number of times, or nil if it would not.
func CheckProjectLimit(s *tree.State, project string, r *Request, times int64) *tree.Error {
	if s.NumLimits() == 0 {
		return nil
	}
	sums := r.totalsByClass()
	for _, g := range r.Groups {
		for _, res := range g.Resources {
			if rejected := s.CheckProjectLimit(project, res.Class, sums[res.Class]*times); rejected != nil {
				return rejected
			}
		}
	}
	return nil
}

// checkUserLimit is CheckProjectLimit for the limits of a user.
func checkUserLimit(s *tree.State, user string, r *Request, times int64) *tree.Error {
	if s.NumUserLimits() == 0 {
		return nil
	}
	sums := r.totalsByClass()
	for _, g := range r.Groups {
		for _, res := range g.Resources {
			if rejected := s.CheckUserLimit(user, res.Class, sums[res.Class]*times); rejected != nil {
				return rejected
			}
		}
	}
	return nil
}

// Allowed returns how many times a project may claim the request, and the limit
// that determines this, which is nil if none applies.
func Allowed(s *tree.State, project string, r *Request) (times int64, limit *tree.Limit) {
	times = math.MaxInt64
	sums := r.totalsByClass()
	for _, l := range s.LimitsOf(project) {
		if sum := sums[l.Class]; sum > 0 && max(0, l.Amount-l.Used)/sum < times {
			times, limit = max(0, l.Amount-l.Used)/sum, &l
		}
	}
	return times, limit
}

// totalsByClass returns the total amount requested of each class.
func (r *Request) totalsByClass() map[string]int64 {
	sums := map[string]int64{}
	for _, g := range r.Groups {
		for _, res := range g.Resources {
			sums[res.Class] += res.Amount
		}
	}
	return sums
}
