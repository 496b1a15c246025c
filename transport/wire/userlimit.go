package wire

const (
	// EveryUser is the user of a default limit, which applies to each user without a limit of their own.
	EveryUser = "*"
	// DurationClass takes the place of the resource class in the limit on how long a user's expiring
	// claims may last. Its amounts are seconds, counted from the start of a claim.
	DurationClass = "duration"
)

// UserLimit is the most that a user may hold of one resource class, across all projects.
type UserLimit struct {
	User          string `json:"user"`           // or EveryUser
	ResourceClass string `json:"resource_class"` // or DurationClass
	Limit         int64  `json:"limit"`
	// Used is what the user holds. It is 0 for EveryUser and for DurationClass.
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
