package client

import "github.com/treenode/treenode/transport/wire"

// JobStop says when a job gets SIGTERM; see Client.ReportJobStop.
//
//	Host      string
//	PID       int64
//	Command   string
//	InMillis  int64
//	Withdrawn bool
type JobStop = wire.JobStop
