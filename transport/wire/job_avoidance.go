package wire

import "time"

// JobAvoidance is a GPU or a machine on which jobs of one user and name keep failing, while others work elsewhere. The
// user's waiter keeps the remaining jobs away from it, unless they could run nowhere else. The cluster does not enforce that.
type JobAvoidance struct {
	Name string `json:"name"`
	User string `json:"user"`
	// Provider is the UUID of the GPU or machine.
	Provider     string `json:"provider"`
	ProviderName string `json:"provider_name"`
	// Failures is how many jobs in a row have failed quickly there.
	Failures int64 `json:"failures"`
	// Until is when the jobs try the provider again.
	Until time.Time `json:"until"`
}
