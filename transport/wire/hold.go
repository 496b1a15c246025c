package wire

import "time"

// Hold is a claim that expires, either at a fixed time or when its lease is not renewed. All other
// claims last until they are released.
//
// If both Until and LeaseSeconds are set, the holder stops at Until and then releases the claim; the
// store ends such a claim only when its lease expires.
type Hold struct {
	Consumer string `json:"consumer"` // UUID
	Name     string `json:"name,omitempty"`
	Project  string `json:"project"`
	User     string `json:"user"`
	// Until is the expiry time, in cluster time.
	Until *time.Time `json:"until,omitempty"`
	// GraceUntil is set if the claim was given a grace period after a cluster outage during which it
	// could not be extended. The claim then expires at this later time.
	GraceUntil *time.Time `json:"grace_until,omitempty"`
	// Latest is set for a leased claim whose user has a longest duration. The holder must have stopped
	// by then, including any time that it takes to stop.
	Latest *time.Time `json:"latest,omitempty"`
	// StopsAt is when the claim's job gets SIGTERM, if that is before Until or there is no Until. If the job stops then
	// because it runs inside another job that ends, StopsWith is the consumer of that outer job.
	StopsAt   *time.Time `json:"stops_at,omitempty"`
	StopsWith string     `json:"stops_with,omitempty"`
	// UncertainSeconds is by how much the cluster's time may have run ahead since Until was set, because
	// it was taken from the servers' clocks after all of them were off.
	UncertainSeconds int64 `json:"uncertain_seconds,omitempty"`
	// LeaseSeconds is how long the claim lasts without a renewal.
	LeaseSeconds int64 `json:"lease_seconds,omitempty"`
	// GraceSeconds is how long the holder of a leased claim may take to stop, or 0 if that is not known.
	GraceSeconds int64 `json:"grace_seconds,omitempty"`
	// Fence is a fencing token: the revision at which the claim was made. Of two claims that held the
	// same resource, the later one has the greater value.
	Fence uint64 `json:"fence"`
	// Holder tells a claim that was made with a lease from others of the same consumer. It stays until the
	// claim is released or handed over. It is 0 for a claim that was stored before format level 10.
	Holder      uint64             `json:"holder,omitempty"`
	Allocations []ChosenAllocation `json:"allocations"`
	// CanceledBy is set once somebody has canceled the claim's job, which must then stop and release the claim.
	CanceledBy string `json:"canceled_by,omitempty"`
	// IdleStopAt is set while the claim has an idle notice. The claim is stopped after that time if its GPUs stay idle
	// and somebody still waits. IdleReason and CanceledBy are set once the claim has been stopped.
	IdleStopAt *time.Time `json:"idle_stop_at,omitempty"`
	IdleReason string     `json:"idle_reason,omitempty"`
	// Details say who made the claim and what runs on it, if that was recorded.
	Details *ConsumerDetails `json:"details,omitempty"`
}

// HoldAnswer is a claim with what a program needs to know in order to use it.
type HoldAnswer struct {
	State
	Hold Hold `json:"hold"`
	// Providers lists the claimed providers, if they were requested.
	Providers []Provider `json:"providers"`
	// Machines maps the UUID of each claimed provider to the name of its machine.
	Machines map[string]string `json:"machines,omitempty"`
	// OtherUser is set if the claim belongs to a user other than the caller.
	OtherUser bool `json:"other_user,omitempty"`
	// TokenExpires is when the caller's token expires, if it does. Renewals fail after that.
	TokenExpires time.Time `json:"token_expires,omitzero"`
	// Unclaimed lists the processes that use the claimed devices and do not belong to the claim.
	Unclaimed []Unclaimed `json:"unclaimed,omitempty"`
}

// Limits on lease and claim durations.
const (
	LeaseSecondsMin = 5
	LeaseSecondsMax = 600
	ForSecondsMax   = 10 * 366 * 24 * 60 * 60 // ten years
)

// HoldRequest is the body of PUT /v1/consumers/{c}/hold. It replaces the expiry of a claim that already
// has one. At least one field must be set; see Hold for the meaning of both durations.
type HoldRequest struct {
	ForSeconds   int64 `json:"for_seconds,omitempty"`   // counted from now
	LeaseSeconds int64 `json:"lease_seconds,omitempty"` // maximum time between renewals
	// KeepEnd, in place of the two durations, leaves the expiry as it is. Like any such request, it withdraws a notice for
	// idle GPUs, and starts the idle time anew.
	KeepEnd bool `json:"keep_end,omitempty"`
}

// HoldConsumer is the transaction form of HoldRequest. It can also set the expiry of a claim made in
// the same transaction. If neither duration is set, the claim lasts until it is released.
type HoldConsumer struct {
	Consumer     string `json:"consumer"` // UUID
	ForSeconds   int64  `json:"for_seconds,omitempty"`
	LeaseSeconds int64  `json:"lease_seconds,omitempty"`
}

// HoldsAnswer lists holds, sorted by consumer UUID.
type HoldsAnswer struct {
	State
	Holds []Hold `json:"holds"`
	Next  string `json:"next,omitempty"`
	// OnlyProject is set if the caller may see only the holds of this project.
	OnlyProject string `json:"only_project,omitempty"`
}

// RenewRequest is the body of POST /v1/holds/renew. It lists the UUIDs of the consumers whose leases to
// renew.
type RenewRequest struct {
	Consumers []string `json:"consumers"`
	// Holders, if set, has a holder or 0 for each consumer. A claim of another holder is neither renewed nor
	// resumable, and counts as gone.
	Holders []uint64 `json:"holders,omitempty"`
	// LossesAfter, if set, requests RenewedHolds.Losses for the changes after this log index.
	LossesAfter *uint64 `json:"losses_after,omitempty"`
}

// RenewMax is the maximum number of consumers in a RenewRequest.
const RenewMax = 1000

// RenewedHolds is the response to a RenewRequest. Gone lists the consumers that no longer have a leased
// claim. All other leases were renewed in full, counted from when the request arrived.
type RenewedHolds struct {
	Gone []string `json:"gone"`
	// Index is the log index of the state that the response reflects.
	Index uint64 `json:"index"`
	// Time is the cluster's time. It is zero if the node can't report Holds, because it lags behind
	// the leader.
	Time time.Time `json:"time,omitzero"`
	// Holds is the current state of each requested claim that exists, including those in Gone
	// that only lost their lease.
	Holds []Hold `json:"holds,omitempty"`
	// Losses holds the last change that took resources from each claim, if that is among the node's recent
	// changes. For a request with one consumer whose claim is gone, the node also looks in its audit log.
	// An expiry is reported only if no user's change came before. See RenewRequest.LossesAfter.
	Losses []HoldLoss `json:"losses,omitempty"`
	// Revisions has, for each claim in Holds or Resumable that has an end or a lease, the revision at which those or
	// its allocations were last set. After a restore, a holder can tell from it whether its own end is the newer
	// one.
	Revisions map[string]uint64 `json:"revisions,omitempty"`
	// Resumable lists the consumers in Gone whose lease has expired, and which can be resumed with
	// POST /v1/consumers/{c}/resume.
	Resumable []string `json:"resumable,omitempty"`
	// ResumableFrom, if not zero, is the lowest fence from which Resumable is complete. A leased claim
	// with such a fence that neither exists nor is resumable was ended on purpose.
	ResumableFrom uint64 `json:"resumable_from,omitempty"`
}

// HoldLoss is a change that took some or all resources from a claim.
type HoldLoss struct {
	Consumer string `json:"consumer"` // UUID
	// Expired is set if the store ended the claim, because its lease or its time ran out.
	Expired bool `json:"expired,omitempty"`
	// User and Client are the user and the address that requested the change, if known.
	User   string `json:"user,omitempty"`
	Client string `json:"client,omitempty"`
	// Until is the end that an expired claim had, if any.
	Until time.Time `json:"until,omitzero"`
}
