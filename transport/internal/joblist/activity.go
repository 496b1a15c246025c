package joblist

import (
	"strings"

	"github.com/treenode/treenode/fsm/tree"
)

// This file explains why a waiter holds a job back. The cluster does not hear from a waiter whose jobs are all held,
// so such a job is out of touch only once nothing is left for which it could wait.

// maxOffer is how long a waiter may offer a claim to a machine: 30 seconds.
const maxOffer tree.Time = 30_000_000

// label is a name among one person's jobs.
type label struct{ person, text string }

// activity has the labels of the jobs for which others may wait. A job counts until absentAfter its end, because
// waiters need time to notice that.
type activity struct {
	// unfinished counts the jobs with each label. active has the names of those that are not held or parked.
	unfinished map[label]int
	active     map[label]bool
	// silent has the ID and the machine of each running job that is out of touch, and still counts as active.
	silent map[label][]string
	// unfinishedIDs has no person, because a job may come after somebody else's.
	unfinishedIDs map[string]bool
}

// of fills a on its first call, because most lists have no job that needs it.
func (a *activity) of(src *Source) *activity {
	if a.active != nil {
		return a
	}
	a.unfinished, a.active = map[label]int{}, map[label]bool{}
	a.silent, a.unfinishedIDs = map[label][]string{}, map[string]bool{}
	src.each(func(e *Entry) {
		// The waiter counts a job that is canceled during its offer until it has given the claim back.
		if e.endedBefore(src.Now-absentAfter) && (e.endedBefore(src.Now-maxOffer) || !hasClaim(src.State, e.ID)) {
			return
		}
		name := label{e.Person(), e.Name}
		a.unfinished[name]++
		a.unfinishedIDs[e.ID.String()] = true
		if e.isOverdue(src.Now - absentAfter) {
			return
		}
		if e.State == tree.JobRunning && e.OutOfTouch {
			a.silent[name] = append(a.silent[name], e.ID.String()+" on "+e.Machine)
		}
		if e.State != tree.JobWaiting || e.Queued != nil || (!a.active[name] && hasClaim(src.State, e.ID)) {
			a.active[name] = true
		}
	})
	return a
}

// moreJobs ends an After that is too long for a record.
const moreJobs = "..."

// maxRetries limits how often latestRetry follows a job to its retry.
const maxRetries = 100

// latestRetry returns the ID of the job that stands for the one with the given ID. It returns a name as it is.
func latestRetry(s *tree.State, ref string) string {
	id, isID := tree.ParseJobID(ref)
	if !isID {
		return ref
	}
	for range maxRetries {
		j, ok := s.Job(id)
		if !ok || j.RetriedAs == 0 {
			break
		}
		id = j.RetriedAs
		ref = id.String()
	}
	return ref
}

// hasPredecessor reports whether the job's After names an unfinished job other than itself, or one with such a retry.
func (a *activity) hasPredecessor(s *tree.State, e *Entry) bool {
	for ref := range strings.SplitSeq(e.After, ",") {
		others := a.unfinished[label{e.Person(), ref}]
		if ref == e.Name {
			others--
		}
		if others > 0 || ref == moreJobs || a.unfinishedIDs[latestRetry(s, ref)] {
			return true
		}
	}
	return false
}
