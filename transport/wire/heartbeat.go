package wire

// Heartbeat is the body of PUT /v1/providers/{p}/heartbeat, which reports that the host's agent is
// alive.
type Heartbeat struct {
	// EverySeconds is the interval until the next heartbeat. After three missed heartbeats the host is
	// considered silent and is out of service. An agent that shuts down sends 0, which stops the
	// monitoring.
	EverySeconds int64 `json:"every_seconds"`
}

// HeartbeatSecondsMax is the maximum heartbeat interval: one day.
const HeartbeatSecondsMax = 24 * 60 * 60

// HeartbeatAnswer reports whether the host is out of service, according to the responding node. A
// silent host stays out of service for one minute after its heartbeats resume.
type HeartbeatAnswer struct {
	State
	OutOfService *Outage `json:"out_of_service,omitempty"`
}
