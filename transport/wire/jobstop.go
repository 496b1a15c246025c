package wire

// JobStop says when a job gets SIGTERM. A job reports that if it is about to happen or has happened, or if it
// comes earlier than the end of its claim shows. The leader keeps a report in memory for ten seconds.
type JobStop struct {
	// Host, PID and Command are as in ConsumerDetails. The first two tell the jobs of one claim apart.
	Host    string `json:"host,omitempty"`
	PID     int64  `json:"pid,omitempty"`
	Command string `json:"command,omitempty"`
	// InMillis is the time until SIGTERM. It is 0 once that was sent: no new end saves the job then.
	InMillis int64 `json:"in_millis"`
	// BeforeEnd, in a request, makes InMillis the time from SIGTERM to the end of a timed claim, whenever that is. Such
	// a report only serves the status.
	BeforeEnd bool `json:"before_end,omitempty"`
	// Withdrawn, in a request, removes the job's report.
	Withdrawn bool `json:"withdrawn,omitempty"`
}

// JobStopRequest is the body of POST /v1/holds/stops.
type JobStopRequest struct {
	Consumer string  `json:"consumer"` // UUID
	Stop     JobStop `json:"stop"`
}

// JobStopsAnswer lists what the jobs of one claim have reported, the earliest stop first.
type JobStopsAnswer struct {
	Stops []JobStop `json:"stops"`
}
