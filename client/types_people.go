package client

import "github.com/treenode/treenode/transport/wire"

// ConsumerDetails describe who made a claim and what runs on it.
//
//	Login     string
//	Host      string
//	PID       int64
//	Command   string
//	StartedAt time.Time
type ConsumerDetails = wire.ConsumerDetails

// SetDetails replaces a consumer's details in a transaction. Consumer is a UUID.
//
//	Consumer string
//	Details  ConsumerDetails
type SetDetails = wire.SetDetails

// UserLimit is how much of a resource class a user may hold, and how much they hold.
//
//	User          string
//	ResourceClass string
//	Limit         int64
//	Used          int64
//	Default       bool
type UserLimit = wire.UserLimit

// SetUserLimit sets or removes a user's limit in a transaction.
//
//	User          string
//	ResourceClass string
//	Limit         *int64
type SetUserLimit = wire.SetUserLimit

const (
	// EveryUser is the user of a default limit.
	EveryUser = wire.EveryUser
	// DurationClass is the class of the limit on a claim's duration, in seconds.
	DurationClass = wire.DurationClass
	// IdleClass is the class of the limit on how long a claim's GPUs may do no work while others wait, in seconds.
	IdleClass = wire.IdleClass
	// MaxDetailBytes limits each string of ConsumerDetails.
	MaxDetailBytes = wire.MaxDetailBytes
)
