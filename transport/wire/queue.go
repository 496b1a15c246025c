package wire

import "time"

// QueuedClaim is a claim that waits in the leader's queue.
type QueuedClaim struct {
	// ID names the claim in DELETE /v1/queue/{id}.
	ID string `json:"id"`
	// Position counts from 1, in order of arrival. A claim waits only for earlier claims that compete
	// for the same resources.
	Position int64     `json:"position,omitempty"`
	Since    time.Time `json:"since"`
	Name     string    `json:"name,omitempty"`
	Project  string    `json:"project,omitempty"`
	// User is the claim's user or, if it has none, its login name.
	User    string `json:"user,omitempty"`
	Command string `json:"command,omitempty"`
	// Resources are the amounts for all of the claim's consumers.
	Resources map[string]int64 `json:"resources"`
	// Cause, Machine and Exceeds are as in Waiting.
	Cause   string         `json:"cause"`
	Machine string         `json:"machine,omitempty"`
	Exceeds *LimitExceeded `json:"exceeds,omitempty"`
}

// Queue lists waiting claims in order of arrival.
type Queue struct {
	Claims []QueuedClaim `json:"claims"`
	// Omitted is the number of further claims beyond the limit.
	Omitted int64 `json:"omitted,omitempty"`
}

// MaxQueueLimit is the largest limit of GET /v1/queue. The queue is never longer.
const MaxQueueLimit = 12288
