package wire

import "time"

// Cordon takes a provider and its descendants out of service until the cordon is removed. Changes to
// the provider's traits do not affect it.
type Cordon struct {
	// By is the ID of the user who set the cordon, if known.
	By     string    `json:"by,omitempty"`
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"`
}

// AgentReason is the Reason prefix of cordons that a host's agent sets and removes automatically, for
// example for a missing device. An agent's cordon never replaces another cordon, and any other cordon
// replaces it.
const AgentReason = "treenode agent: "

// Outage describes why a provider is out of service. If there are several causes, it describes the one
// nearest to the provider in the tree.
type Outage struct {
	// Cause is one of the Outage constants. Future versions may add values.
	Cause string `json:"cause"`
	// Provider and Name identify the provider that was taken out of service: the provider itself or an
	// ancestor.
	Provider string `json:"provider"`
	Name     string `json:"name"`
	// By, Since and Reason are copied from the Cordon. For a silent host only Since is set, to the time
	// of its last heartbeat.
	By     string     `json:"by,omitempty"`
	Since  *time.Time `json:"since,omitempty"`
	Reason string     `json:"reason,omitempty"`
}

// Values of Outage.Cause.
const (
	OutageCordon   = "cordon"
	OutageDisabled = "disabled" // Nova set the trait COMPUTE_STATUS_DISABLED
	OutageSilent   = "silent"   // the host's agent stopped sending heartbeats
)

// CordonRequest is the body of PUT /v1/providers/{p}/cordon.
type CordonRequest struct {
	// Reason is free text of at most 255 characters. If it is empty, an existing cordon is left
	// unchanged.
	Reason string `json:"reason,omitempty"`
}

// CordonProvider is the transaction form of CordonRequest. Administrators can set By and Since to
// import a cordon from another cluster. If Since is nil, they default to the caller and the current
// time.
type CordonProvider struct {
	Provider string     `json:"provider"`
	Reason   string     `json:"reason,omitempty"`
	By       string     `json:"by,omitempty"`
	Since    *time.Time `json:"since,omitempty"`
}

// UncordonProvider removes a provider's own cordon, but not those of its ancestors. If a service sends it, a
// person's cordon stays, and Result.OutOfService has it.
type UncordonProvider struct {
	Provider string `json:"provider"`
}

// OpenPools lets the pools give out ids again after a restore. It needs an administrator.
type OpenPools struct{}

// ClosePools closes the pools of ids, as a restore does; see CodePoolsClosed. It needs an administrator.
type ClosePools struct{}

// OutagesAnswer lists the providers that were taken out of service, in order of creation.
type OutagesAnswer struct {
	State
	Outages []Outage `json:"outages"`
	Next    string   `json:"next,omitempty"`
}
