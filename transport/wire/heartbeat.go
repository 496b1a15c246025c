package wire

// Heartbeat is the body of PUT /v1/providers/{p}/heartbeat, which reports that the host's agent is
// alive.
type Heartbeat struct {
	// EverySeconds is the interval until the next heartbeat. After three missed heartbeats the host is
	// considered silent and is out of service. An agent that shuts down sends 0, which stops the
	// monitoring.
	EverySeconds int64 `json:"every_seconds"`
	// Usage is kept in the leader's memory, for GET /v1/status.
	Usage *HostUsage `json:"usage,omitempty"`
}

// HostUsage holds the measurements of a host's GPUs.
type HostUsage struct {
	GPUs []GPUSample `json:"gpus"`
}

const (
	// MaxHeartbeatGPUs limits HostUsage.GPUs.
	MaxHeartbeatGPUs = 1024
	// MaxSampleMiB limits GPUSample.MemoryMiB, so that sums cannot overflow.
	MaxSampleMiB = 1 << 30
)

// GPUSample is a measurement of one GPU.
type GPUSample struct {
	Provider  string `json:"provider"` // UUID
	MemoryMiB int64  `json:"memory_mib"`
	// Utilization is in percent, or nil if unknown.
	Utilization *int64 `json:"utilization,omitempty"`
	// IdleSeconds is how long the GPU has done no work. The sender counts it, so a new leader knows it
	// with the next heartbeat.
	IdleSeconds int64 `json:"idle_seconds,omitempty"`
	// DriverSeconds is how long the driver took to respond, if it is slow.
	DriverSeconds int64 `json:"driver_seconds,omitempty"`
	// WatchedSeconds is the part of IdleSeconds in which the sender has read the GPU often enough to see short bursts
	// of work. Only this part counts towards an idle limit. See HeartbeatAnswer.Watch.
	WatchedSeconds int64 `json:"watched_seconds,omitempty"`
}

// HeartbeatSecondsMax is the maximum heartbeat interval: one day.
const HeartbeatSecondsMax = 24 * 60 * 60

// HeartbeatAnswer reports whether the host is out of service, according to the responding node. A
// silent host stays out of service for one minute after its heartbeats resume.
type HeartbeatAnswer struct {
	State
	OutOfService *Outage `json:"out_of_service,omitempty"`
	// Watch asks for GPUSample.WatchedSeconds, because a claim with an idle limit has a GPU that was reported as idle.
	Watch bool `json:"watch,omitempty"`
}
