package wire

// CancelRequest is the body of POST /v1/jobs/cancel.
type CancelRequest struct {
	JobSelection
	// Reason follows the caller's name in the records and logs of the jobs. Name and reason are cut to MaxDetailBytes.
	// A job that is canceled with a reason never counts as canceled by its owner.
	Reason string `json:"reason,omitempty"`
	// Requeue stops only the present part of a job that has parts left; see Job.Part.
	Requeue bool `json:"requeue,omitempty"`
	// Claims are the UUIDs of timed claims. The jobs of "treenode run --claim" on them stop with their grace period, and
	// no other job can start there. The claims stay until they are released or end. CanceledJobs.Running has their IDs.
	// With Claims, a selection without Jobs selects no job.
	Claims []string `json:"claims,omitempty"`
}
