package wire

import "time"

// A claim may end by itself: at a set time, or once its holder has been silent for its lease.
// All other claims stay until they are released.

// Hold is a claim that ends by itself. If both Until and LeaseSeconds are set, the holder stops
// at Until and then releases the claim; the store ends such a claim only after its lease.
type Hold struct {
	Consumer string `json:"consumer"` // UUID
	Name     string `json:"name,omitempty"`
	Project  string `json:"project"`
	User     string `json:"user"`
	// Until is when it ends, by the cluster's time.
	Until *time.Time `json:"until,omitempty"`
	// GraceUntil is set if the claim gets extra time after an outage of the cluster, in which it
	// could not be extended. It then ends at this later time.
	GraceUntil *time.Time `json:"grace_until,omitempty"`
	// LeaseSeconds is how long its holder may be silent.
	LeaseSeconds int64 `json:"lease_seconds,omitempty"`
	// Fence is the revision at which it was claimed: of two that held the same, the later
	// has the greater one.
	Fence uint64 `json:"fence"`
	// Allocations are what it claims.
	Allocations []ChosenAllocation `json:"allocations"`
}

// HoldAnswer is one claim that ends by itself.
type HoldAnswer struct {
	State
	Hold Hold `json:"hold"`
	// Providers are those that it claims something of, as far as they were asked for.
	Providers []Provider `json:"providers"`
	// Machines has the name of the machine of each claimed provider, by the provider's UUID.
	Machines map[string]string `json:"machines,omitempty"`
	// OtherUser is set if the claim belongs to a user other than the caller.
	OtherUser bool `json:"other_user,omitempty"`
	// TokenExpires is when the caller's token expires, if it does. Renewals fail after that.
	TokenExpires time.Time `json:"token_expires,omitzero"`
}

// Limits of what a claim's end may be.
const (
	LeaseSecondsMin = 5
	LeaseSecondsMax = 600
	ForSecondsMax   = 10 * 366 * 24 * 60 * 60 // ten years
)

// HoldRequest is the body of PUT /v1/consumers/{c}/hold: a new end for a claim that has one.
// It replaces the old end. At least one field is set; see Hold for a claim with both.
type HoldRequest struct {
	ForSeconds   int64 `json:"for_seconds,omitempty"`   // from now on
	LeaseSeconds int64 `json:"lease_seconds,omitempty"` // of silence
}

// HoldConsumer is HoldRequest in a transaction, which may also give a claim an end that is
// made in the same transaction. With neither field, the claim stays until it is released.
type HoldConsumer struct {
	Consumer     string `json:"consumer"` // UUID
	ForSeconds   int64  `json:"for_seconds,omitempty"`
	LeaseSeconds int64  `json:"lease_seconds,omitempty"`
}

// HoldsAnswer is a list of claims that end by themselves, by UUID.
type HoldsAnswer struct {
	State
	Holds []Hold `json:"holds"`
	Next  string `json:"next,omitempty"`
}

// RenewRequest is the body of POST /v1/holds/renew: the UUIDs of consumers whose holder
// is there.
type RenewRequest struct {
	Consumers []string `json:"consumers"`
	// LossesAfter, if set, requests RenewedHolds.Losses for the changes after this log index.
	LossesAfter *uint64 `json:"losses_after,omitempty"`
}

// RenewMax is the largest number of consumers of a RenewRequest.
const RenewMax = 1000

// RenewedHolds tells which consumers have no claim with a lease any more. All others that were
// asked for have their full lease again, from when the request arrived.
type RenewedHolds struct {
	Gone []string `json:"gone"`
	// Index is the log index of the state that says so.
	Index uint64 `json:"index"`
	// Time is the cluster's time. It is zero if the node can't report Holds, because it runs
	// an older version or lags behind the leader.
	Time time.Time `json:"time,omitzero"`
	// Holds is the current state of each requested claim that exists, including those in Gone
	// that only lost their lease.
	Holds []Hold `json:"holds,omitempty"`
	// Losses is the last change that took resources from each claim, as far as the node
	// remembers one. An expiry is reported only if it is the first such change. See
	// RenewRequest.LossesAfter.
	Losses []HoldLoss `json:"losses,omitempty"`
}

// HoldLoss is a change that took some or all resources from a claim.
type HoldLoss struct {
	Consumer string `json:"consumer"` // UUID
	// Expired is set if the store ended the claim, because its lease or its time ran out.
	Expired bool `json:"expired,omitempty"`
	// User and Client are the user and the address that requested the change, if known.
	User   string `json:"user,omitempty"`
	Client string `json:"client,omitempty"`
}
