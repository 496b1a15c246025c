package wire

import "time"

// Status is the response to GET /v1/status: who has which GPU and which share of a pool, and who
// waits. The request's filters restrict every part, but only those by person restrict the queue.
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

	// Summary also counts the hosts beyond the limit.
	Summary StatusSummary `json:"summary"`
	// Hosts are in order of their names, with gpu-2 before gpu-10.
	Hosts        []HostStatus `json:"hosts"`
	OmittedHosts int64        `json:"omitted_hosts,omitempty"`
	Pools        []PoolStatus `json:"pools"`
	OmittedPools int64        `json:"omitted_pools,omitempty"`
	Queue        Queue        `json:"queue"`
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
	// Usage is absent if nothing was measured since the holder started.
	Usage *GPUUsage `json:"usage,omitempty"`
}

// Values of GPUStatus.State.
const (
	GPUFree         = "free"
	GPUClaimed      = "claimed"
	GPUUnclaimed    = "unclaimed" // a process uses it without a claim
	GPUOutOfService = "out_of_service"
)

// StatusHolder is a claim or, if Consumer is empty, a process without one.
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
	// Until and LeaseSeconds are as in Hold.
	Until        *time.Time `json:"until,omitempty"`
	LeaseSeconds int64      `json:"lease_seconds,omitempty"`
}

// GPUUsage is the latest measurement of a GPU.
type GPUUsage struct {
	MemoryMiB int64 `json:"memory_mib"`
	// Utilization is in percent. It is absent if the driver does not report it.
	Utilization *int64    `json:"utilization,omitempty"`
	At          time.Time `json:"at"`
	// Stale is set if the measurement is older than two heartbeats, or than two minutes.
	Stale bool `json:"stale,omitempty"`
}

// PoolStatus describes one class of a provider that belongs to no machine, such as licences.
type PoolStatus struct {
	Provider      string `json:"provider"` // UUID
	Name          string `json:"name"`
	ResourceClass string `json:"resource_class"`
	Capacity      int64  `json:"capacity"`
	Used          int64  `json:"used"`
	// Reason says why the pool is out of service, if it is.
	Reason string      `json:"reason,omitempty"`
	Shares []PoolShare `json:"shares"`
	// More is set if the pool has more shares than the 20 that are listed.
	More bool `json:"more,omitempty"`
}

// PoolShare is what one claim has of a pool.
type PoolShare struct {
	Amount int64        `json:"amount"`
	Holder StatusHolder `json:"holder"`
}
