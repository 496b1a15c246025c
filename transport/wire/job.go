package wire

import "time"

// The states of a job. All but the first two mean that the job has ended.
const (
	JobWaiting  = "waiting"
	JobRunning  = "running"
	JobDone     = "done"     // the command has exited with 0
	JobFailed   = "failed"   // the command has exited with another code, was cut short, or never started
	JobTimeout  = "timeout"  // the job's time was over, or its GPUs were idle for too long
	JobCanceled = "canceled" // somebody has ended the job, whatever its exit code
	JobLost     = "lost"     // the job has started, and is gone without an outcome; the outcome may still arrive
)

// Job describes a job of "treenode submit" or "treenode run".
type Job struct {
	// ID is eight lowercase hexadecimal digits.
	ID   string `json:"id"`
	Name string `json:"name"`
	// User is the job's user or, if it has none, its login name.
	User    string `json:"user"`
	Project string `json:"project,omitempty"`
	State   string `json:"state"`
	// ExitCode is 0 for JobDone, the exit code of "treenode run" for JobFailed, 124 for JobTimeout and 123 for
	// JobCanceled. It is nil in the other states.
	ExitCode *int64 `json:"exit_code,omitempty"`
	// Reason says why the job waits, why it has not succeeded, or what is unusual about it.
	Reason string `json:"reason"`
	// OutOfTouch is set if the cluster does not hear from a job that waits or runs.
	OutOfTouch bool `json:"out_of_touch,omitempty"`
	// AboveLimit is set if a job in the queue exceeds a limit all by itself, and waits for a higher one.
	AboveLimit bool `json:"above_limit,omitempty"`
	// Stopping is set if a running job has been canceled, or stopped for its idle GPUs.
	Stopping bool `json:"stopping,omitempty"`
	// IdleStopAt is as in Hold.
	IdleStopAt *time.Time `json:"idle_stop_at,omitempty"`
	// GPUUse is set for an ended job if the agent has read its GPUs.
	GPUUse *JobGPUUse `json:"gpu_use,omitempty"`
	// Machine is where the job has started, and Consumer the UUID of its claim there.
	Machine  string `json:"machine"`
	Consumer string `json:"consumer,omitempty"`
	// Host is the machine on which the job was submitted, and where a submitted job waits.
	Host string `json:"host,omitempty"`
	// Log is the absolute path of a submitted job's output. It is empty for other people's jobs.
	Log string `json:"log"`
	// Command is as in ConsumerDetails, and Wants describes the resources that the job asks for.
	Command string `json:"command,omitempty"`
	Wants   string `json:"wants,omitempty"`
	// After and MaxRunning are as in JobSpec. Held is set while one of them keeps the job out of the queue.
	After      string `json:"after,omitempty"`
	MaxRunning int64  `json:"max_running,omitempty"`
	Held       bool   `json:"held,omitempty"`
	// RetriedAs is the ID of the job that has been submitted in place of this one.
	RetriedAs string `json:"retried_as,omitempty"`
	// RetryOf is the ID of the job that this one has replaced.
	RetryOf string `json:"retry_of,omitempty"`
	// Part is the number, from 1, of the part that waits, runs or has ended last. MaxParts is the largest number of
	// parts. Both are 0 unless the job is continued after an interruption. Consumer, GPUs and StartedAt describe this
	// part. Until this part starts, Machine is the machine of the previous part.
	Part     int64 `json:"part,omitempty"`
	MaxParts int64 `json:"max_parts,omitempty"`
	// PartGone is set if the running part is over without an outcome, as after a power cut. The job's waiter then ends the part.
	PartGone bool `json:"part_gone,omitempty"`
	// Dismissed is set if the job no longer counts among the jobs of its name; see Counts.
	Dismissed bool `json:"dismissed,omitempty"`
	// CanceledByOwner is set if the job's own user has canceled it, also while it is Stopping.
	CanceledByOwner bool `json:"canceled_by_owner,omitempty"`
	// GPUs has the names of the providers of the GPUs on which the job has started, with commas between them.
	GPUs string `json:"gpus,omitempty"`
	// Fields has the job's numbered fields, except those that other fields show. It is nil if there are none.
	Fields *JobFields `json:"fields,omitempty"`
	// Position and ExpectedStart are as in QueuedClaim.
	Position      int64      `json:"position,omitempty"`
	ExpectedStart *time.Time `json:"expected_start,omitempty"`
	SubmittedAt   time.Time  `json:"submitted_at"`
	StartedAt     *time.Time `json:"started_at"`
	EndedAt       *time.Time `json:"ended_at"`
	// FitsForSeconds is as in Waiting.
	FitsForSeconds int64 `json:"fits_for_seconds,omitempty"`
	// Ahead is set if the query names only this job, by its ID, and the job waits behind other claims.
	Ahead *JobsAhead `json:"ahead,omitempty"`
}

// JobGPUUse sums up the agent's readings of a job's GPUs.
type JobGPUUse struct {
	// MeanUtilization is in percent, over all GPUs and readings.
	MeanUtilization int64 `json:"mean_utilization"`
	// PeakMemoryMiB is the most memory that was in use on one GPU.
	PeakMemoryMiB int64 `json:"peak_memory_mib"`
}

// Ended reports whether the job neither waits nor runs.
func (j *Job) Ended() bool { return j.State != JobWaiting && j.State != JobRunning }

// Counts reports whether the job still counts among the jobs of its name, because it has been neither retried nor dismissed.
func (j *Job) Counts() bool { return j.RetriedAs == "" && !j.Dismissed }

// JobFields are texts that describe a job, by their decimal numbers from 3 to 255. Nodes keep and show them without
// knowing what they mean, except for 30 to 33, which are reserved for the parts of a job. Each has at most MaxJobTextBytes
// bytes. Together they have at most 2,048 bytes, counting three extra bytes for each field.
type JobFields map[string]string

// JobSelection selects jobs. The zero value selects all that the caller may see.
type JobSelection struct {
	// Jobs are IDs, in either letter case, and names. An ID selects its job whoever owns it.
	Jobs []string `json:"jobs,omitempty"`
	// User selects the jobs of a user, and Mine those of the caller. Login selects jobs without a user by their
	// login name; it defaults to the selected user.
	User  string `json:"user,omitempty"`
	Mine  bool   `json:"mine,omitempty"`
	Login string `json:"login,omitempty"`
	// States, if not empty, selects only jobs in these states.
	States []string `json:"states,omitempty"`
}

// JobQuery is the body of POST /v1/jobs/search.
type JobQuery struct {
	JobSelection
	// Since leaves out the jobs that ended earlier.
	Since time.Time `json:"since,omitzero"`
	// Group counts a user's jobs of one name instead of listing them, if there are more than five.
	// The counts then include the jobs that ended before Since.
	Group bool `json:"group,omitempty"`
	// Active leaves out the waiting jobs that are neither in the queue nor starting, and the running ones that are out of
	// touch and whose time is over.
	Active bool `json:"active,omitempty"`
	// Replaceable lists only the jobs that a new submission of their name may retry or dismiss. Such a job still counts
	// (see Job.Counts), and has ended without success, is CanceledByOwner, or has ended at least 30 days ago.
	Replaceable bool `json:"replaceable,omitempty"`
	// Limit is the maximum number of jobs to list, and also of groups. 0 means MaxJobsLimit.
	Limit int64 `json:"limit,omitempty"`
}

// MaxJobsLimit limits JobQuery.Limit and JobSelection.Jobs.
const MaxJobsLimit = 100_000

// JobList lists jobs in the order of their submission.
type JobList struct {
	State
	// Now is the cluster's time.
	Now    time.Time  `json:"now"`
	Jobs   []Job      `json:"jobs"`
	Groups []JobGroup `json:"groups,omitempty"`
	// Omitted is the number of older jobs beyond the limit.
	Omitted int64 `json:"omitted,omitempty"`
	// Unknown lists the given IDs and names that select no job, in any state and at any time.
	Unknown []string `json:"unknown,omitempty"`
	// Unrecorded lists the IDs of the selected jobs that wait or run without a record, as those of "treenode run" do.
	// Such a job can vanish, so a caller that waits for a name should select these jobs by ID too.
	Unrecorded []string `json:"unrecorded,omitempty"`
	// Incomplete is set for a few seconds after a change of leader. Waiting jobs of "treenode run" may then be missing.
	Incomplete bool `json:"incomplete,omitempty"`
	// Avoided lists the providers to avoid for the names of the selected jobs. It is based only on the jobs whose ends the
	// caller may see. It is empty with JobQuery.Active.
	Avoided []JobAvoidance `json:"avoided,omitempty"`
}

// JobGroup counts the jobs of one user and name.
type JobGroup struct {
	Name string `json:"name"`
	User string `json:"user"`
	// States has the number of jobs in each state that has any.
	States map[string]int64 `json:"states"`
	// OutOfTouch is the number of jobs with Job.OutOfTouch.
	OutOfTouch int64 `json:"out_of_touch,omitempty"`
	// AboveLimit is the number of jobs with Job.AboveLimit.
	AboveLimit int64 `json:"above_limit,omitempty"`
	// Retried is the number of jobs with Job.RetriedAs. States counts them too.
	Retried int64 `json:"retried,omitempty"`
	// Dismissed has the number of jobs with Job.Dismissed in each state that has any. States counts them too.
	Dismissed map[string]int64 `json:"dismissed,omitempty"`
	// WaitingOn has the number of waiting jobs for each Job.Host.
	WaitingOn map[string]int64 `json:"waiting_on,omitempty"`
	// Position and ExpectedStart are those of the job that is first in the queue.
	Position      int64      `json:"position,omitempty"`
	ExpectedStart *time.Time `json:"expected_start,omitempty"`
	// GPUUse has the mean utilization of the jobs with a Job.GPUUse, weighted by their time, and their highest peak.
	GPUUse *JobGPUUse `json:"gpu_use,omitempty"`
	// SubmittedAt is when the newest job was submitted.
	SubmittedAt time.Time `json:"submitted_at"`
}

// CanceledJobs is the response to POST /v1/jobs/cancel. All lists but Unknown have IDs.
type CanceledJobs struct {
	// Waiting lists the jobs that will now never start. Running lists the jobs that stop when they learn of the cancellation.
	Waiting []string `json:"waiting"`
	Running []string `json:"running"`
	// Ended is the number of selected jobs that had ended before.
	Ended int64 `json:"ended"`
	// Forbidden are the selected jobs that the caller may not cancel. Unknown is as in JobList.
	Forbidden []string `json:"forbidden,omitempty"`
	Unknown   []string `json:"unknown,omitempty"`
}

// DismissedJobs is the response to POST /v1/jobs/dismiss.
type DismissedJobs struct {
	// Dismissed has the IDs of the jobs that this request has dismissed.
	Dismissed []string `json:"dismissed"`
	// Earlier is the number of selected jobs that had been dismissed before. Unfinished is the number of those that wait
	// or run, and so still count.
	Earlier    int64 `json:"earlier"`
	Unfinished int64 `json:"unfinished"`
	// Forbidden has the IDs of the selected jobs that the caller may not dismiss. Unknown is as in JobList.
	Forbidden []string `json:"forbidden,omitempty"`
	Unknown   []string `json:"unknown,omitempty"`
}

// JobSpec is what a job's owner says about it. As the body of POST /v1/jobs, or as an operation, it adds the record
// of a waiting job. Log and After have at most MaxJobTextBytes bytes, Name 200 characters, and the other texts MaxDetailBytes.
type JobSpec struct {
	// ID is eight hexadecimal digits. The UUID of the job's claim must begin with them.
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	// Project and User default as in ConsumerClaim.
	Project string `json:"project,omitempty"`
	User    string `json:"user,omitempty"`
	// Login is as in ConsumerDetails, and the other fields are as in Job.
	Login   string `json:"login,omitempty"`
	Host    string `json:"host,omitempty"`
	Command string `json:"command,omitempty"`
	Wants   string `json:"wants,omitempty"`
	Log     string `json:"log,omitempty"`
	// After has the IDs and names of the jobs that must succeed first, with commas between them. MaxRunning is how
	// many jobs of its name may be in the queue or running. They explain a wait; the cluster enforces neither.
	After      string `json:"after,omitempty"`
	MaxRunning int64  `json:"max_running,omitempty"`
	// RetryOf is the ID of the job that this one replaces. A job can be replaced only once. In StartJob and EndJob, RetryOf
	// counts only if the record is missing.
	RetryOf string `json:"retry_of,omitempty"`
	// Fields are added by StartJob and EndJob to the fields of the record.
	Fields *JobFields `json:"fields,omitempty"`
}

// MaxJobTextBytes limits the path of a job's log, its machine, and the reason of its end.
const MaxJobTextBytes = 1024

// StartJob records that a waiting job starts with a leased claim, which gets the job's name if no other claim has that
// name. The operation fails with CodeCanceled if the job has ended or has started with another claim. It can be repeated.
// A missing record is made from Job.
type StartJob struct {
	Job      JobSpec `json:"job"`
	Consumer string  `json:"consumer"` // UUID
	Machine  string  `json:"machine,omitempty"`
}

// EndJob records the outcome of a job. It needs no claim, and releases none. It does nothing if the job has ended
// already, unless it was lost. A missing record is made from Job.
type EndJob struct {
	Job JobSpec `json:"job"`
	// Consumer and Machine are set if the job has started.
	Consumer string `json:"consumer,omitempty"` // UUID
	Machine  string `json:"machine,omitempty"`
	// State is JobDone, JobFailed, JobTimeout or JobCanceled. ExitCode is from 1 to 255 for JobFailed, and else 0.
	State    string `json:"state"`
	ExitCode int64  `json:"exit_code,omitempty"`
	Reason   string `json:"reason,omitempty"`
	// These fields say how long the job waited, how long it ran, and how long ago it ended. They are durations, so the
	// sender's clock need not agree with the cluster's.
	WaitedMillis int64 `json:"waited_millis,omitempty"`
	RanMillis    int64 `json:"ran_millis,omitempty"`
	AgoMillis    int64 `json:"ago_millis,omitempty"`
	// GPUUse is as in Job.
	GPUUse *JobGPUUse `json:"gpu_use,omitempty"`
}
