package wire

// ClaimRequest is the body of POST /v1/claims: exactly one of its fields is there.
type ClaimRequest struct {
	// Consumers are as those of a Claim.
	Consumers []ConsumerClaim `json:"consumers,omitzero"`
	// Find has the places chosen by the store.
	Find *FindClaim `json:"find,omitempty"`
}

// FindClaim claims what a question asks for, once for each of several new consumers: for
// all or for none.
type FindClaim struct {
	// Question says what each consumer gets. Prefer says which place is taken first; Limit
	// has no meaning here.
	Question Question `json:"question"`
	// Count is how many consumers there are; 0 means as many as Consumers names, or one.
	Count int64 `json:"count,omitempty"`
	// Consumers are their UUIDs, for whoever has some already. The others get theirs by the
	// request id. None of them may have claims.
	Consumers []string `json:"consumers,omitempty"`
	// Name is what the consumer will be called; no other may have the name. Several get it
	// with a number: job-1, job-2 and so on.
	Name string `json:"name,omitempty"`
	// Project, User and Type are those of all.
	Project string `json:"project,omitempty"`
	User    string `json:"user,omitempty"`
	Type    string `json:"type,omitempty"`
	// Spread and Together name a trait that marks a level of the trees, such as racks; its
	// CUSTOM_ may be left out. Spread shares the consumers out evenly among the providers
	// that have it, to what is below them, as far as there is room. Together has all of
	// them below the same one.
	Spread   string `json:"spread,omitempty"`
	Together string `json:"together,omitempty"`
	// LeaseSeconds ends each claim once its holder has been silent for that long: from 5 to
	// 600. ForSeconds ends it after that time: 10 years at most. With neither it stays until
	// it is released.
	LeaseSeconds int64 `json:"lease_seconds,omitempty"`
	ForSeconds   int64 `json:"for_seconds,omitempty"`
	// WaitSeconds is how long the claim waits where there is no room, behind those that came
	// before it. The answer comes within seconds all the same: with Result.Waiting, ask again
	// with that ticket, another request id and what is left of the time.
	WaitSeconds int64 `json:"wait_seconds,omitempty"`
	// Ticket is the place in the queue, from an earlier response. With a ticket and no
	// WaitSeconds, the claim succeeds only if it is its turn now; see TicketNew.
	Ticket string `json:"ticket,omitempty"`
}

// TicketNew is the ticket of a claim that has no place in the queue yet. Without WaitSeconds,
// such a claim does not wait, but leaves alone what is reserved for the claims that do.
const TicketNew = "new"

// FindClaimWaitMax is the largest WaitSeconds.
const FindClaimWaitMax = 366 * 24 * 60 * 60

// Waiting is what a claim waits for. Its place is kept for ten seconds after the answer.
type Waiting struct {
	Ticket string `json:"ticket"`
	// Ahead is how many claims come first that may want the same.
	Ahead int64 `json:"ahead"`
	// Cause is one of the constants below. New ones may come.
	Cause string `json:"cause"`
	// Machine is the name of the one that is set aside for the claim, which waits until
	// enough is free there.
	Machine string `json:"machine,omitempty"`
	// Exceeds is the limit of its project, for WaitingForLimit.
	Exceeds *LimitExceeded `json:"exceeds,omitempty"`
}

// Causes of a Waiting.
const (
	WaitingForTurn  = "turn"  // it is about to be looked at
	WaitingForRoom  = "room"  // others have to give something back
	WaitingForLimit = "limit" // its project has to, or may hold more
)

// FindClaimMax is the largest count of a FindClaim.
const FindClaimMax = 1000

// Chosen is what a consumer has got.
type Chosen struct {
	Consumer    string             `json:"consumer"` // UUID
	Name        string             `json:"name,omitempty"`
	Allocations []ChosenAllocation `json:"allocations"`
	Apart       *Apart             `json:"apart,omitempty"` // as that of a Candidate
	Fence       uint64             `json:"fence,omitempty"` // as that of a Hold
}

// ChosenAllocation is what it has got of one provider.
type ChosenAllocation struct {
	Provider  string           `json:"provider"` // UUID
	Name      string           `json:"name"`
	Resources map[string]int64 `json:"resources"`
}
