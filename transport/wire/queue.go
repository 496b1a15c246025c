package wire

import "time"

// QueuedClaim is a claim that waits in the leader's queue.
type QueuedClaim struct {
	// ID names the claim in DELETE /v1/queue/{id}.
	ID string `json:"id"`
	// Position counts from 1, in the order in which claims are expected to start. Those without an
	// expected start keep their present rank. A claim waits only for those before it that compete for the same resources.
	Position int64     `json:"position,omitempty"`
	Since    time.Time `json:"since"`
	Name     string    `json:"name,omitempty"`
	Project  string    `json:"project,omitempty"`
	// User is the claim's user or, if it has none, its login name.
	User    string `json:"user,omitempty"`
	Command string `json:"command,omitempty"`
	// Resources are the amounts for all of the claim's consumers.
	Resources map[string]int64 `json:"resources"`
	// Below names the provider, usually a host, that the claim is limited to, and Model the GPUs' model.
	Below string `json:"below,omitempty"`
	Model string `json:"model,omitempty"`
	// RecentGPUHours decides the fair order, and is absent in any other. It is the time for which the user
	// has held GPUs, halved every seven days.
	RecentGPUHours *float64 `json:"recent_gpu_hours,omitempty"`
	// SweepJobs is set in a Status, on the first of several claims with the same user and name. It is their number,
	// including those that are omitted.
	SweepJobs int64 `json:"sweep_jobs,omitempty"`
	// SweepTotal is set beside SweepJobs if further jobs of that name wait outside the queue. It counts the jobs both in
	// and outside the queue.
	SweepTotal int64 `json:"sweep_total,omitempty"`
	// The remaining fields are as in Waiting.
	Cause         string         `json:"cause"`
	Machine       string         `json:"machine,omitempty"`
	Exceeds       *LimitExceeded `json:"exceeds,omitempty"`
	Reason        string         `json:"reason,omitempty"`
	Obstacle      *Obstacle      `json:"obstacle,omitempty"`
	ExpectedStart *time.Time     `json:"expected_start,omitempty"`
	Shortage      *Shortage      `json:"shortage,omitempty"`
	KeptFor       string         `json:"kept_for,omitempty"`
}

// DelayedClaim is a waiting claim that starts later because another was extended.
type DelayedClaim struct {
	// These are as in QueuedClaim.
	ID      string `json:"id"`
	User    string `json:"user,omitempty"`
	Name    string `json:"name,omitempty"`
	Command string `json:"command,omitempty"`
	// From is the expected start without the extension. To is that with it, or nil if it is no longer known.
	From time.Time  `json:"from"`
	To   *time.Time `json:"to,omitempty"`
}

// AffectedJob is a waiting job or claim for which a change of limits makes a difference.
type AffectedJob struct {
	// These are as in QueuedClaim.
	ID   string `json:"id"`
	User string `json:"user,omitempty"`
	Name string `json:"name,omitempty"`
	// Effect is one of the Effect constants. Future versions may add values.
	Effect string `json:"effect"`
	// Exceeds is the new limit, or the former one for EffectFitsAgain. Its More is what the job asks for.
	Exceeds LimitExceeded `json:"exceeds"`
}

// Values of AffectedJob.Effect, the most serious first.
const (
	EffectRejected  = "rejected"   // the job alone exceeds the limit, and its wait ends with an error
	EffectBlocked   = "blocked"    // the job alone exceeds the limit, and waits for a higher limit, as submitted jobs do
	EffectShortened = "shortened"  // the job gets less time; it has no duration of its own, or is a program's leased claim
	EffectDelayed   = "delayed"    // the job now waits until its user or project holds less
	EffectFitsAgain = "fits_again" // the job no longer waits for a higher limit
)

// MaxAffectedJobs limits Result.Affected.
const MaxAffectedJobs = 10_000

// The orders of the queue.
const (
	OrderArrival = "arrival"
	OrderFair    = "fair" // the user with the least recent GPU time first, and then by arrival
)

// Queue lists waiting claims in the order in which they are served.
type Queue struct {
	// Order is OrderFair, or empty for the order of arrival.
	Order string `json:"order,omitempty"`
	// Incomplete is set for a few seconds after a change of leader, while the waiting clients return.
	Incomplete bool          `json:"incomplete,omitempty"`
	Claims     []QueuedClaim `json:"claims"`
	// Omitted is the number of further claims beyond the limit. A Status omits none of the caller's own.
	Omitted int64 `json:"omitted,omitempty"`
}

// MaxQueueLimit is the largest limit of GET /v1/queue. The queue is never longer.
const MaxQueueLimit = 12288

// RefusalRequest is the body of POST /v1/queue/refusals. Unless Free is set, it refuses the claim.
type RefusalRequest struct {
	// Consumer is the UUID of the claim that got the devices.
	Consumer string `json:"consumer"`
	// Ticket is the last that the claim had, if it waited.
	Ticket string `json:"ticket,omitempty"`
	// Devices are those that the holder can't use. The queue gives them to nobody for two heartbeats of
	// their host. The holder must release the claim afterwards.
	Devices []RefusedDevice `json:"devices,omitempty"`
	// Free lists the UUIDs of refused devices that have become usable.
	Free []string `json:"free,omitempty"`
}

// RefusedDevice is a claimed device that is broken, or that another process uses.
type RefusedDevice struct {
	Provider string `json:"provider"` // UUID
	// Reason is shown to other users. It is cut to 255 bytes.
	Reason string `json:"reason"`
}

// MaxRefusedDevices limits each list of a RefusalRequest.
const MaxRefusedDevices = 1024

// RefusalAnswer is the response to a RefusalRequest.
type RefusalAnswer struct {
	// Ticket is the place in the queue that the claim had. It is set if the claim was refused.
	Ticket string `json:"ticket,omitempty"`
	// MayMarkUnused is always set. Compiled clients may still test it.
	MayMarkUnused bool `json:"may_mark_unused,omitempty"`
}

// MarkUnused declares that the holder of a new leased claim has not used it. If the same transaction then releases
// the claim, within two minutes of its start, the claim adds nothing to its user's score in the fair order.
type MarkUnused struct {
	Consumer string `json:"consumer"` // UUID
}

// WithheldDevice is a device that the queue gives to nobody, because a job had to refuse it.
type WithheldDevice struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}
