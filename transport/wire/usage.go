package wire

// UsageQuery requests resource usage, grouped and filtered. Empty filters match everything.
type UsageQuery struct {
	// By lists the fields to group by: any of project, user, type and class. The default is class.
	By []string `json:"by,omitempty"`
	// Project, User and Type filter the consumers.
	Project string `json:"project,omitempty"`
	User    string `json:"user,omitempty"`
	Type    string `json:"type,omitempty"`
	// ResourceClass restricts the result to one class and the consumers that hold it.
	ResourceClass string `json:"resource_class,omitempty"`
	// Below restricts the result to allocations in this provider's subtree.
	Below string `json:"below,omitempty"`
	// Limit is the maximum number of rows to return; 0 means 1000.
	Limit int64 `json:"limit,omitempty"`
	// After is a hypothetical transaction: the result is computed as if it had been applied.
	After *Txn `json:"after,omitempty"`
}

// Values in UsageQuery.By.
const (
	ByProject = "project"
	ByUser    = "user"
	ByType    = "type"
	ByClass   = "class"
)

// UsagesMax is the maximum UsageQuery.Limit.
const UsagesMax = 10_000

// Usages is the response to a UsageQuery. Rows are sorted by class, then by amount and by number of
// consumers, largest first.
type Usages struct {
	State
	Usages []Usage `json:"usages"`
	// Complete is true if there are no further rows.
	Complete bool `json:"complete"`
}

// Usage is the total held by one group of consumers. Of Project, User, Type and Class, only the fields
// in UsageQuery.By are set.
type Usage struct {
	Project string `json:"project,omitempty"`
	User    string `json:"user,omitempty"`
	Type    string `json:"type,omitempty"`
	Class   string `json:"class,omitempty"`
	// Consumers is the number of consumers that hold any of Resources.
	Consumers int64            `json:"consumers"`
	Resources map[string]int64 `json:"resources"`
	// Capacity is the total capacity of the class. It is set only when grouping by class alone.
	Capacity int64 `json:"capacity,omitempty"`
}
