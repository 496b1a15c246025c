package wire

import "time"

// UsageReport is the response of GET /v1/usage/report: how busy the GPUs were, and how long jobs waited for them. It
// comes from the audit log of one node, and from the records of jobs.
type UsageReport struct {
	// Node, Since, Until, Shortened and Gaps are as in UsageHours.
	Node      string     `json:"node"`
	Since     time.Time  `json:"since"`
	Until     time.Time  `json:"until"`
	Shortened string     `json:"shortened,omitempty"`
	Gaps      []HoursGap `json:"gaps"`
	// All is for all GPUs together. Models has the model with the most capacity first.
	All    UsageSeries   `json:"all"`
	Models []UsageSeries `json:"models"`
	// UnrecordedHours are the claimed hours without the record of a job. Their work and their waits are unknown.
	UnrecordedHours float64 `json:"unrecorded_hours"`
	// These count jobs that waited in the period. The figures on waiting leave out BlockedJobs, which have After or
	// MaxRunning. They include UnstartedJobs, which have ended without a start, and WaitingJobs, which still waited
	// at Until.
	BlockedJobs   int64 `json:"blocked_jobs"`
	UnstartedJobs int64 `json:"unstarted_jobs"`
	WaitingJobs   int64 `json:"waiting_jobs"`
	// RequeuedJobs are left out too. They are past their first part, whose start is no longer recorded.
	RequeuedJobs int64 `json:"requeued_jobs,omitempty"`
}

// UsageSeries has the figures of one GPU model, or of all GPUs if Model is empty.
type UsageSeries struct {
	Model string      `json:"model,omitempty"`
	Total UsagePeriod `json:"total"`
	// Weeks begin on Monday at 00:00 UTC. The first and the last may be shorter. All series have the same weeks.
	Weeks []UsagePeriod `json:"weeks"`
}

// UsagePeriod has the figures of a UsageSeries for one period. A figure is nil unless it covers half of the hours or jobs.
type UsagePeriod struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// CapacityHours includes the GPUs that were out of service.
	CapacityHours  float64  `json:"capacity_hours"`
	ClaimedHours   float64  `json:"claimed_hours"`
	ClaimedPercent *float64 `json:"claimed_percent,omitempty"`
	// MeasuredHours are the claimed hours of the jobs that have a JobGPUUse. WorkedPercent is their mean utilization.
	MeasuredHours float64  `json:"measured_hours"`
	WorkedPercent *float64 `json:"worked_percent,omitempty"`
	// Jobs is the number of jobs that waited or started in the period, and whose waits count. The percentiles are by nearest rank.
	Jobs              int64    `json:"jobs"`
	MedianWaitSeconds *float64 `json:"median_wait_seconds,omitempty"`
	P90WaitSeconds    *float64 `json:"p90_wait_seconds,omitempty"`
}
