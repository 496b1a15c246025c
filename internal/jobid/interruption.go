package jobid

// An Interruption is a cause with which to cancel the context of a job's waiting call, if a later call continues
// the wait. The client then does not leave the queue, so the job keeps its reservation as it does between two requests.
type Interruption string

// Error implements error.
func (i Interruption) Error() string { return string(i) }
