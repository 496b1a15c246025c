package client

import "github.com/treenode/treenode/transport/wire"

// Limit is how much of a resource class a project may hold, and how much it holds.
//
//	Project       string
//	ResourceClass string
//	Limit         int64
//	Used          int64
type Limit = wire.Limit

// SetLimit sets or removes a project's limit in a transaction.
//
//	Project       string
//	ResourceClass string
//	Limit         *int64
type SetLimit = wire.SetLimit

// LimitExceeded identifies the limit that a claim would exceed.
//
//	Limit
//	More        int64
//	Holders     []Holder
//	MoreHolders int64
//	User        string
type LimitExceeded = wire.LimitExceeded

// Waiting is what a claim waits for; see ClaimInTurn.
//
//	Ticket         string
//	Ahead          int64
//	Cause          string
//	Machine        string
//	Exceeds        *LimitExceeded
//	Withheld       *WithheldDevice
//	Reason         string
//	Obstacle       *Obstacle
//	ExpectedStart  *time.Time
//	FitsForSeconds int64
//	Incomplete     bool
//	Shortage       *Shortage
//	KeptFor        string
type Waiting = wire.Waiting

// FindClaimWithinMax limits FindClaim.Within.
const FindClaimWithinMax = wire.FindClaimWithinMax

// FindClaimWaitMax is the most seconds that a FindClaim may wait.
const FindClaimWaitMax = wire.FindClaimWaitMax

// TicketNew is the FindClaim.Ticket of a claim that has no place in the queue yet. Such a claim
// never takes what is reserved for earlier claims, even if it does not wait.
const TicketNew = wire.TicketNew

// Causes of a Waiting.
const (
	WaitingForTurn  = wire.WaitingForTurn
	WaitingForRoom  = wire.WaitingForRoom
	WaitingForLimit = wire.WaitingForLimit
	// WaitingForCluster means that the cluster is unavailable. The ticket keeps the claim's place.
	WaitingForCluster = "cluster"
)
