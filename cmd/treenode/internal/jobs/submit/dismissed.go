package submit

import (
	"slices"

	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// WithoutDismissed filters the jobs that refs have selected. It drops the dismissed jobs and their earlier attempts, but
// keeps a job whose ID is among refs. It fails if all the jobs of a name among refs are dismissed.
func WithoutDismissed(jobs []wire.Job, refs []string) ([]wire.Job, error) {
	given, dismissed := map[string]bool{}, map[string]bool{}
	for _, ref := range refs {
		given[jobid.Clean(ref)] = true
	}
	counting := map[string]bool{} // for each name, whether any of its jobs is not dismissed
	var kept []wire.Job
	for _, j := range slices.Backward(jobs) { // a retry is newer than the job that it replaces
		dismissed[j.ID] = j.Dismissed || dismissed[j.RetriedAs]
		counting[j.Name] = counting[j.Name] || !dismissed[j.ID]
		if !dismissed[j.ID] || given[j.ID] {
			kept = append(kept, j)
		}
	}
	slices.Reverse(kept)
	for _, ref := range refs {
		if counts, isName := counting[ref]; isName && !counts {
			return nil, rejection(wire.CodeConsumerNotFound, "no job named %q counts, because all have been dismissed; an ID still selects one", ref)
		}
	}
	return kept, nil
}
