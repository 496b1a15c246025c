package wire

// UnclaimedReport is the body of PUT /v1/providers/{p}/unclaimed. It lists all processes that run on the host
// without a claim, and replaces the host's previous report.
type UnclaimedReport struct {
	Uses []UnclaimedUse `json:"uses"`
}

// MaxUnclaimedUses limits UnclaimedReport.Uses.
const MaxUnclaimedUses = 256

// UnclaimedUse is a process that, according to its host's agent, runs without a claim of its own.
type UnclaimedUse struct {
	// Job is set for a job of "treenode run" that has lost its claim.
	Job bool `json:"job,omitempty"`
	// Consumer is the UUID of the job's claim, if known. The entry is ignored while that claim exists.
	Consumer string `json:"consumer,omitempty"`
	PID      int64  `json:"pid,omitempty"`
	// User is a login name on the host.
	User    string `json:"user,omitempty"`
	Command string `json:"command,omitempty"`
	// Providers are the UUIDs of the devices that the process uses.
	Providers []string `json:"providers,omitempty"`
}

// Unclaimed is a process that runs without a claim of its own.
type Unclaimed struct {
	// Host is the name of its machine.
	Host string `json:"host"`
	// Holder has a Consumer if the process is a job whose lease has expired, and which may resume.
	Holder StatusHolder `json:"holder"`
	// Job is as in UnclaimedUse.
	Job bool `json:"job,omitempty"`
	// Unconfirmed is set if the process may have ended: its host's agent is silent, or has not reported
	// since the job's lease expired.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Providers are the UUIDs of the devices that the process uses.
	Providers []string `json:"providers,omitempty"`
}

// UnclaimedAnswer is the response to GET /v1/unclaimed.
type UnclaimedAnswer struct {
	State
	Unclaimed []Unclaimed `json:"unclaimed"`
	// Omitted is the number of further entries beyond MaxUnclaimedListed.
	Omitted int64 `json:"omitted,omitempty"`
}

// MaxUnclaimedListed limits the lists of Unclaimed in responses.
const MaxUnclaimedListed = 1000
