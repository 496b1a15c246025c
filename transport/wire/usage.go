package wire

import "time"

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

// ByModel groups UsageHours by the model of the GPU. ByUser and ByProject also apply.
const ByModel = "model"

// UsageHours is the response of GET /v1/usage/hours: amount × time of one resource class, from the
// audit log of one node. It includes claims that still run.
type UsageHours struct {
	Node          string   `json:"node"`
	ResourceClass string   `json:"resource_class"`
	By            []string `json:"by"`
	// Since and Until delimit the period that the sums cover.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// Shortened is why Since is later than requested: HoursAuditStart or HoursReadLimit.
	Shortened string `json:"shortened,omitempty"`
	// Gaps are the parts of the period for which the audit log lacks changes, oldest first. If there
	// are any, the sums may be too low.
	Gaps []HoursGap `json:"gaps"`
	// Sums has the largest first. Omitted counts those beyond the limit, which Total includes.
	Sums    []HoursSum `json:"sums"`
	Omitted int64      `json:"omitted,omitempty"`
	Total   float64    `json:"total"`
}

// The values of UsageHours.Shortened.
const (
	HoursAuditStart = "audit_start" // the node's audit log goes back no further
	HoursReadLimit  = "read_limit"  // the node could not read more within one request
)

// HoursSum is one sum of UsageHours. Fields that are not grouped by are empty.
type HoursSum struct {
	// User is the consumer's user or, if it has none, its login name.
	User    string  `json:"user,omitempty"`
	Project string  `json:"project,omitempty"`
	Model   string  `json:"model,omitempty"`
	Hours   float64 `json:"hours"`
}

// HoursGap is a period for which an audit log lacks changes.
type HoursGap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Truncated means that the gap is one change that was too large to record, so every node has the
	// same gap. Otherwise another node may have the missing changes.
	Truncated bool `json:"truncated,omitempty"`
}
