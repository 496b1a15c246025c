package client

import "github.com/treenode/treenode/transport/wire"

// UsageHours is the result of Client.UsageHours.
//
//	Node          string
//	ResourceClass string
//	By            []string
//	Since         time.Time
//	Until         time.Time
//	Shortened     string
//	Gaps          []HoursGap
//	Sums          []HoursSum
//	Omitted       int64
//	Total         float64
type UsageHours = wire.UsageHours

// HoursSum is one sum of UsageHours.
//
//	User    string
//	Project string
//	Model   string
//	Hours   float64
type HoursSum = wire.HoursSum

// HoursGap is a period for which an audit log lacks changes.
//
//	From      time.Time
//	To        time.Time
//	Truncated bool
type HoursGap = wire.HoursGap

// ByModel groups UsageHours by the model of the GPU.
const ByModel = wire.ByModel

// The values of UsageHours.Shortened.
const (
	HoursAuditStart = wire.HoursAuditStart
	HoursReadLimit  = wire.HoursReadLimit
)
