package wire

// ClaimRequest is the body of POST /v1/claims. Exactly one field must be set.
type ClaimRequest struct {
	// Consumers lists explicit allocations, as in Claim.
	Consumers []ConsumerClaim `json:"consumers,omitzero"`
	// Find lets the server choose the providers.
	Find *FindClaim `json:"find,omitempty"`
}

// FindClaim finds and claims the resources of a Question for each of one or more new consumers. It
// succeeds for all of them or for none.
type FindClaim struct {
	// Question describes what each consumer gets. Its Prefer field orders the candidates; its Limit
	// field is ignored.
	Question Question `json:"question"`
	// Count is the number of consumers. 0 means len(Consumers), or 1 if Consumers is empty.
	Count int64 `json:"count,omitempty"`
	// Consumers optionally gives the consumers' UUIDs; any others are derived from the request ID. None
	// of the consumers may already have claims.
	Consumers []string `json:"consumers,omitempty"`
	// Name is the consumer's name, which must be unique. Several consumers get numbered names: job-1,
	// job-2 and so on.
	Name string `json:"name,omitempty"`
	// Project, User and Type apply to all the consumers.
	Project string `json:"project,omitempty"`
	User    string `json:"user,omitempty"`
	Type    string `json:"type,omitempty"`
	// Spread and Together each name a trait that marks a level of the trees, such as racks; the CUSTOM_
	// prefix is optional. Spread distributes the consumers evenly over the subtrees of the providers
	// with that trait, as far as capacity allows. Together puts all consumers in one such subtree.
	Spread   string `json:"spread,omitempty"`
	Together string `json:"together,omitempty"`
	// LeaseSeconds (5 to 600) ends each claim if it is not renewed for that long. ForSeconds (at most
	// 10 years) ends it after a fixed time. If neither is set, the claim lasts until it is released.
	LeaseSeconds int64 `json:"lease_seconds,omitempty"`
	ForSeconds   int64 `json:"for_seconds,omitempty"`
	// WaitSeconds is how long the claim may wait in the queue, after earlier claims, if nothing fits.
	// The server still responds within seconds. If Result.Waiting is set, send the request again with
	// its ticket, a new request ID and the remaining time.
	WaitSeconds int64 `json:"wait_seconds,omitempty"`
	// Ticket identifies the claim's queue position, and comes from an earlier response. With a ticket
	// and no WaitSeconds, the claim succeeds only if it is its turn now; see TicketNew.
	Ticket string `json:"ticket,omitempty"`
	// Details are recorded for each consumer. Their StartedAt is ignored.
	Details *ConsumerDetails `json:"details,omitempty"`
}

// TicketNew is the ticket of a claim that is not queued yet. Without WaitSeconds such a claim does not
// wait, but it does not take resources reserved for waiting claims either.
const TicketNew = "new"

// FindClaimWaitMax is the largest WaitSeconds.
const FindClaimWaitMax = 366 * 24 * 60 * 60

// Waiting describes a queued claim. Its queue position is kept for ten seconds after the response.
type Waiting struct {
	Ticket string `json:"ticket"`
	// Ahead is the number of earlier claims that may compete for the same resources.
	Ahead int64 `json:"ahead"`
	// Cause is one of the WaitingFor constants. Future versions may add values.
	Cause string `json:"cause"`
	// Machine names the machine reserved for the claim, which waits until enough is free there.
	Machine string `json:"machine,omitempty"`
	// Exceeds is the exceeded project limit, for WaitingForLimit.
	Exceeds *LimitExceeded `json:"exceeds,omitempty"`
}

// Values of Waiting.Cause.
const (
	WaitingForTurn  = "turn"  // the scheduler has not evaluated the claim yet
	WaitingForRoom  = "room"  // other claims must release resources
	WaitingForLimit = "limit" // the project must release resources or get a higher limit
)

// FindClaimMax is the maximum FindClaim.Count.
const FindClaimMax = 1000

// Chosen holds the allocations that a FindClaim made for one consumer.
type Chosen struct {
	Consumer    string             `json:"consumer"` // UUID
	Name        string             `json:"name,omitempty"`
	Allocations []ChosenAllocation `json:"allocations"`
	Apart       *Apart             `json:"apart,omitempty"` // see Candidate.Apart
	Fence       uint64             `json:"fence,omitempty"` // see Hold.Fence
	// ForSeconds is set for a leased claim whose user has a longest duration. It is the time until the
	// holder must stop.
	ForSeconds int64 `json:"for_seconds,omitempty"`
}

// ChosenAllocation is a consumer's allocation on one provider.
type ChosenAllocation struct {
	Provider  string           `json:"provider"` // UUID
	Name      string           `json:"name"`
	Resources map[string]int64 `json:"resources"`
}
