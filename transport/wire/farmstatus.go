package wire

import "time"

// Status is the response to GET /v1/status: who has which GPU and which share of a pool, and who
// waits. The request's filters restrict every part, but the one for what is free leaves the queue as it is.
type Status struct {
	State
	// Now is the cluster's time. Compute durations from it, not from the local clock.
	Now time.Time `json:"now"`
	// Caller is the authenticated user, if any.
	Caller string `json:"caller,omitempty"`
	// Stale is set if no leader confirmed that the responding node's state is current.
	Stale bool `json:"stale,omitempty"`
	// LeaderError says why the queue and the usage of GPUs are missing. Only the leader has them.
	LeaderError string `json:"leader_error,omitempty"`
	// Warnings describe what stops the cluster or soon will: full disks, and certificates that expire within
	// 30 days. They also report closed pools and, in a status without filters, things that are not being cleaned.
	Warnings []string `json:"warnings,omitempty"`
	// PoolsClosed is as in Cluster.
	PoolsClosed bool `json:"pools_closed,omitempty"`
	// HasWebhook is set if the responding node has a webhook for messages to a chat.
	HasWebhook bool `json:"has_webhook,omitempty"`

	// Summary also counts the hosts beyond the limit.
	Summary StatusSummary `json:"summary"`
	// Hosts are in order of their names, with gpu-2 before gpu-10.
	Hosts        []HostStatus `json:"hosts"`
	OmittedHosts int64        `json:"omitted_hosts,omitempty"`
	Pools        []PoolStatus `json:"pools"`
	OmittedPools int64        `json:"omitted_pools,omitempty"`
	Queue        Queue        `json:"queue"`
	// Things counts up to 64 classes: those that are cleaned or rest after a use, and then the custom classes that
	// occur outside machines and pools, such as boards. It is empty with a filter by person, or for idle GPUs.
	Things        []ThingCount `json:"things,omitempty"`
	OmittedThings int64        `json:"omitted_things,omitempty"`
	// WaitingOutside is the number of submitted jobs that wait outside the queue. It is a lower bound if the queue
	// omits claims, and is 0 if the status is filtered by anything other than a person.
	WaitingOutside int64 `json:"waiting_outside,omitempty"`
	// Unclaimed lists the jobs that run without a claim and use no GPU.
	Unclaimed []Unclaimed `json:"unclaimed,omitempty"`
	// Others lists the jobs whose claims have no GPU and no share of a pool. With a filter by person, it
	// also has such claims with an end or a lease and no job.
	Others        []OtherClaim `json:"others,omitempty"`
	OmittedOthers int64        `json:"omitted_others,omitempty"`
}

// OtherClaim is a claim that has no GPU and no share of a pool.
type OtherClaim struct {
	Host      string           `json:"host"` // the first, if there are several
	Resources map[string]int64 `json:"resources"`
	Holder    StatusHolder     `json:"holder"`
}

// The default and the largest number of hosts in a Status.
const (
	DefaultStatusHosts = 50
	MaxStatusHosts     = 1000
)

// StatusSummary counts GPUs.
type StatusSummary struct {
	Hosts int64 `json:"hosts"`
	// Models has the counts of each model, the most numerous first.
	Models []ModelCount `json:"models"`
	// Users are the 20 users with the most GPUs, claimed or not.
	Users []UserCount `json:"users"`
}

// ModelCount counts the GPUs of one model by their state.
type ModelCount struct {
	Model        string `json:"model"` // empty if unknown
	Total        int64  `json:"total"`
	Free         int64  `json:"free"`
	Reserved     int64  `json:"reserved,omitempty"`
	Claimed      int64  `json:"claimed"`
	Unclaimed    int64  `json:"unclaimed"`
	OutOfService int64  `json:"out_of_service"`
}

// UserCount is the number of GPUs that a user has.
type UserCount struct {
	User string `json:"user"` // empty if unknown
	GPUs int64  `json:"gpus"`
}

// HostStatus lists the GPUs of a machine in order of their index.
type HostStatus struct {
	Name string      `json:"name"`
	UUID string      `json:"uuid"`
	GPUs []GPUStatus `json:"gpus"`
	// Omitted is the number of further entries, if the response would be too large with them.
	Omitted int64 `json:"omitted,omitempty"`
}

// GPUStatus describes a GPU. A provider with several PGPU has one entry for each claim, and one for
// the rest.
type GPUStatus struct {
	Provider string `json:"provider"` // UUID
	Name     string `json:"name"`
	// Index is the driver's index, or else the provider's name without that of its host. It is empty if
	// the host itself is the provider.
	Index     string `json:"index,omitempty"`
	Model     string `json:"model,omitempty"`
	MemoryMiB int64  `json:"memory_mib,omitempty"`
	// Count is the amount of PGPU that the entry stands for.
	Count int64 `json:"count"`
	// State is one of the GPU constants. Future versions may add values.
	State string `json:"state"`
	// Reason says why the GPU is out of service. It is also set if a claim still has such a GPU.
	Reason string `json:"reason,omitempty"`
	// Holder is set for GPUClaimed and GPUUnclaimed.
	Holder *StatusHolder `json:"holder,omitempty"`
	// Unclaimed lists the processes without a claim that use the GPU beside Holder. Usage includes them.
	// It is nil if there are none, and a pointer so that GPUStatus stays comparable.
	Unclaimed *[]StatusHolder `json:"unclaimed,omitempty"`
	// Reservation is set for GPUReserved.
	Reservation *Reservation `json:"reservation,omitempty"`
	// Usage is absent if nothing was measured since the holder started.
	Usage *GPUUsage `json:"usage,omitempty"`
	// IdleExempt says why the idle limit cannot stop a claim on this GPU. It is empty if nobody has such a limit.
	IdleExempt string `json:"idle_exempt,omitempty"`
}

// Others returns the list of g.Unclaimed.
func (g GPUStatus) Others() []StatusHolder {
	if g.Unclaimed == nil {
		return nil
	}
	return *g.Unclaimed
}

// Values of GPUStatus.State.
const (
	GPUFree         = "free"
	GPUReserved     = "reserved" // it is idle, but kept for a waiting claim
	GPUClaimed      = "claimed"
	GPUUnclaimed    = "unclaimed" // a process uses it without a claim
	GPUOutOfService = "out_of_service"
)

// Reservation names the waiting claim for which something is kept.
type Reservation struct {
	// ID and User are as in QueuedClaim.
	ID   string `json:"id"`
	User string `json:"user,omitempty"`
	// Stopping is set, instead of the other fields, if the GPU is kept from the queue until a released job has stopped.
	Stopping bool `json:"stopping,omitempty"`
	// ExpectedStart is as in Waiting.
	ExpectedStart *time.Time `json:"expected_start,omitempty"`
}

// StatusHolder is a claim or, if Consumer is empty, a process without one. See also Unclaimed.
type StatusHolder struct {
	Consumer string `json:"consumer,omitempty"` // UUID
	Name     string `json:"name,omitempty"`
	Project  string `json:"project,omitempty"`
	// User is the claim's user or, if it has none, its login name.
	User    string `json:"user,omitempty"`
	Command string `json:"command,omitempty"`
	PID     int64  `json:"pid,omitempty"`
	// Since is when the claim began, or when the agent noticed the process.
	Since time.Time `json:"since"`
	// Until, GraceUntil and LeaseSeconds are as in Hold.
	Until        *time.Time `json:"until,omitempty"`
	GraceUntil   *time.Time `json:"grace_until,omitempty"`
	LeaseSeconds int64      `json:"lease_seconds,omitempty"`
	// StopsAt is when the job gets SIGTERM, if the job has reported that time (see JobStop). Otherwise it is as in Hold.
	// It equals Status.Now once the signal has been sent. StopsWith is as in Hold.
	StopsAt   *time.Time `json:"stops_at,omitempty"`
	StopsWith string     `json:"stops_with,omitempty"`
	// IdleStopAt is as in Hold.
	IdleStopAt *time.Time `json:"idle_stop_at,omitempty"`
	// IdleSpared says why the claim has no notice, although this GPU has been idle for longer than its user's limit.
	IdleSpared string `json:"idle_spared,omitempty"`
	// JobID is set for a job whose lease has run out. The ID of any other job is the start of Consumer.
	JobID string `json:"job_id,omitempty"`
	// JobName is the name in the job's record. Many jobs may share it, but only one claim can have it as its Name.
	JobName string `json:"job_name,omitempty"`
	// Leftover is set if the claim only keeps something from use. User is then "(dirty)", "(failed)" or "(resting)".
	Leftover bool `json:"leftover,omitempty"`
}

// GPUUsage is the latest measurement of a GPU.
type GPUUsage struct {
	MemoryMiB int64 `json:"memory_mib"`
	// Utilization is in percent. It is absent if the driver does not report it.
	Utilization *int64    `json:"utilization,omitempty"`
	At          time.Time `json:"at"`
	// Stale is set if the measurement is older than two heartbeats, or than two minutes, plus the time
	// that a slow driver needs.
	Stale bool `json:"stale,omitempty"`
	// IdleSince is set if the GPU is claimed, and has done no work for at least 15 minutes. It is never
	// before the start of the claim.
	IdleSince *time.Time `json:"idle_since,omitempty"`
	// DriverSeconds is how long the driver took to respond, if it is slow.
	DriverSeconds int64 `json:"driver_seconds,omitempty"`
}

// PoolStatus describes one class of a provider that belongs to no machine, such as licences, or any numbered
// inventory.
type PoolStatus struct {
	Provider      string `json:"provider"` // UUID
	Name          string `json:"name"`
	ResourceClass string `json:"resource_class"`
	Capacity      int64  `json:"capacity"`
	Used          int64  `json:"used"`
	// IDs has the ranges of a numbered inventory, as in Inventory.
	IDs string `json:"ids,omitempty"`
	// Reserved is how much of the rest is kept for waiting claims.
	Reserved int64 `json:"reserved,omitempty"`
	// Reason says why the pool is out of service, if it is.
	Reason string      `json:"reason,omitempty"`
	Shares []PoolShare `json:"shares"`
	// More is set if the pool has more shares than the 20 that are listed.
	More bool `json:"more,omitempty"`
}

// PoolShare is what one claim has of a pool.
type PoolShare struct {
	Amount int64 `json:"amount"`
	// IDs lists the claim's first 8 ids in a numbered pool, separated by commas. Amount counts all of them.
	IDs    string       `json:"ids,omitempty"`
	Holder StatusHolder `json:"holder"`
}
