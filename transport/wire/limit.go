package wire

// Limit is a project's quota for one resource class, with its current usage.
type Limit struct {
	Project       string `json:"project"`
	ResourceClass string `json:"resource_class"`
	Limit         int64  `json:"limit"`
	// Used can exceed Limit, because lowering a limit does not release any claims.
	Used int64 `json:"used"`
}

// SetLimit sets or replaces a project's limit. If Limit is nil, it removes the limit.
type SetLimit struct {
	Project       string `json:"project"`
	ResourceClass string `json:"resource_class"`
	Limit         *int64 `json:"limit,omitempty"`
}

// LimitRequest is the body of PUT /v1/limits/{project}/{class}.
type LimitRequest struct {
	Limit int64 `json:"limit"`
}

// LimitsAnswer lists limits, sorted by project and class.
type LimitsAnswer struct {
	State
	Limits []Limit `json:"limits"`
	Next   string  `json:"next,omitempty"`
}

// LimitExceeded describes the limit that a claim would exceed.
type LimitExceeded struct {
	Limit
	// More is how much the claim would add.
	More int64 `json:"more"`
	// Holders lists the project's largest consumers of the class, if the caller may read consumers.
	// MoreHolders counts those omitted from the list.
	Holders     []Holder `json:"holders,omitempty"`
	MoreHolders int64    `json:"more_holders,omitempty"`
	// HoldersIncomplete is set if there are too many claims to read. Holders and MoreHolders then cover only some.
	HoldersIncomplete bool `json:"holders_incomplete,omitempty"`
	// User is set, and Project is empty, if the limit is a user's. For DurationClass the numbers are
	// seconds: Used since the claim's start, and More from now on.
	User string `json:"user,omitempty"`
}

const (
	// EveryUser is the user of a default limit, which applies to each user without a limit of their own.
	EveryUser = "*"
	// DurationClass takes the place of the resource class in the limit on how long a user's expiring
	// claims may last. Its amounts are seconds, counted from the start of a claim.
	DurationClass = "duration"
	// IdleClass takes the place of a resource class in the limit on how long the GPUs of a user's expiring claim may do no
	// work while others wait. Its amounts are seconds, at least 900.
	IdleClass = "idle"
)

// UserLimit is the most that a user may hold of one resource class, across all projects.
type UserLimit struct {
	User          string `json:"user"`           // or EveryUser
	ResourceClass string `json:"resource_class"` // or DurationClass or IdleClass
	Limit         int64  `json:"limit"`
	// Used is what the user holds. It is 0 for EveryUser, DurationClass and IdleClass.
	Used int64 `json:"used"`
	// Default is set if the limit is that of EveryUser.
	Default bool `json:"default,omitempty"`
}

// SetUserLimit sets or replaces a UserLimit. If Limit is nil, it removes the limit.
type SetUserLimit struct {
	User          string `json:"user"`
	ResourceClass string `json:"resource_class"`
	Limit         *int64 `json:"limit,omitempty"`
}

// UserLimitsAnswer lists limits, sorted by user and class.
type UserLimitsAnswer struct {
	State
	Limits []UserLimit `json:"limits"`
}
