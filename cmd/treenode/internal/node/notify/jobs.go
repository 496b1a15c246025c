package notify

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// sweep identifies one person's jobs of one name.
type sweep struct{ person, name string }

func sweepOf(j *tree.Job) sweep { return sweep{cmp.Or(j.User, j.Login), j.Name} }

// keyOf returns the key of a job's end. A lost job whose outcome arrives later is reported again.
func keyOf(j *tree.Job) eventKey {
	state := j.State
	if !state.Ended() {
		state = tree.JobLost
	}
	return eventKey{kind: endedJob, job: j.ID, version: int64(state)}
}

// addJobs adds the ended jobs that have jobfield.Notify, once no job of their person and name waits or runs. It leaves
// out the jobs that their owners have canceled.
func (s *scan) addJobs(state *tree.State, now tree.Time) {
	describe := api.JobDescriber(state, now)
	unfinished := map[sweep]tree.Time{} // the first submission of each sweep
	var ended []*tree.Job
	for j := range state.Jobs() {
		hasEnded := j.State.Ended() || (j.State == tree.JobRunning && describe(j).State == wire.JobLost)
		// The previous leader was still waiting to report a recent end, so such an end is left for the second scan.
		isRecent := s.first && int64(now-j.Ended) < settleTime.Microseconds()
		if hasEnded && !isRecent {
			if j.Fields.Get(jobfield.Notify) != "" && !s.isReported(keyOf(j)) {
				ended = append(ended, j)
			}
		} else if first, known := unfinished[sweepOf(j)]; j.Name != "" && (!known || j.Submitted < first) {
			unfinished[sweepOf(j)] = j.Submitted
		}
	}
	// A new leader must distinguish an unfinished sweep from earlier uses of its name, which have been reported. It goes back
	// in time for as long as the jobs overlap.
	endOf := func(j *tree.Job) tree.Time {
		if claim, expired := state.ExpiredClaim(j.Consumer); expired && !j.State.Ended() {
			return claim.Expired
		}
		return j.Ended
	}
	slices.SortFunc(ended, func(a, b *tree.Job) int { return cmp.Compare(endOf(b), endOf(a)) })
	for _, j := range ended {
		first, continues := unfinished[sweepOf(j)]
		isEarlierUse := s.first && int64(first-endOf(j)) > settleTime.Microseconds()
		if continues && !isEarlierUse {
			unfinished[sweepOf(j)] = min(first, j.Submitted)
		} else if job := describe(j); job.Counts() && !job.CanceledByOwner {
			s.add(event{key: keyOf(j), person: job.User, job: &job})
		}
	}
}
