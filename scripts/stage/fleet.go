package stage

import (
	"context"
	"fmt"
	"time"
)

// Ability is a class of faults that not every environment supports.
type Ability string

// The abilities.
const (
	// Network is needed for the Fleet methods Cut, Lose, LoseLarge, ClosePeerPort and Join.
	Network Ability = "network"
	// Wires is needed for Fleet.Shape.
	Wires Ability = "wires"
	// Disk is needed for the Fleet methods PowerCut, Fill, Free, Hang, Unhang, ReadOnly and Repair.
	Disk Ability = "disk"
	// Trace is needed for the Fleet methods FailSyncs, DelaySyncs and Sync.
	Trace Ability = "trace"
	// Memory is needed for Config.MemoryBytes.
	Memory Ability = "memory"
)

// UnsupportedError reports that a fleet cannot inject a class of faults.
type UnsupportedError struct {
	Ability Ability
	Reason  string
}

func (e *UnsupportedError) Error() string {
	return fmt.Sprintf("no faults of kind %s: %s", e.Ability, e.Reason)
}

// ExitError reports that a node exited with a non-zero code when it was stopped.
type ExitError struct {
	Node string
	Code int
}

func (e *ExitError) Error() string { return fmt.Sprintf("%s ended with exit code %d", e.Node, e.Code) }

// Fleet controls the nodes of a cluster, numbered from 0. A stopped node keeps its endpoint. Only Name,
// Endpoint, Running, Exited, PID, Kill and Stop are safe for concurrent use.
type Fleet interface {
	// Can returns nil or an *UnsupportedError.
	Can(Ability) error
	// Len returns the number of nodes, including spares.
	Len() int
	// Name is the node's id.
	Name(node int) string
	// Endpoint is the URL of the node's API, and Peer its address for others.
	Endpoint(node int) string
	Peer(node int) string
	// DataDir returns the node's data directory.
	DataDir(node int) string

	// Start starts a stopped node with the binary that it last ran.
	Start(node int) error
	// StartWith starts a node with the given binary ("" for the default) and extra environment
	// variables. Later calls of Start use them too.
	StartWith(node int, program string, env ...string) error
	// Running reports whether the node's process is running.
	Running(node int) bool
	// Exited returns a channel that is closed when the current process exits.
	Exited(node int) <-chan struct{}
	// PID returns the node's process ID, or 0 if it is not running.
	PID(node int) int
	// Log returns what the node has logged in all its starts, and LogTail the end of that.
	Log(node int) (string, error)
	LogTail(node int) string
	// Kill sends SIGKILL to nodes and waits for them to exit.
	Kill(nodes ...int) error
	// Stop sends SIGTERM to a node and waits for it to exit. It returns an *ExitError for a non-zero
	// exit code.
	Stop(ctx context.Context, node int) error
	// Pause and Resume send SIGSTOP and SIGCONT.
	Pause(node int) error
	Resume(node int) error
	// Wipe deletes a stopped node's data directory.
	Wipe(node int) error
	// Move gives a stopped node another peer port. The other nodes get it as a join address at their
	// next start.
	Move(node int) error

	// Cut drops what one node sends to another, in this direction only.
	Cut(from, to int) error
	// Lose randomly drops a percentage of the packets that other nodes send to node.
	Lose(node, percent int) error
	// LoseLarge drops the packets of more than mtu bytes between node and the other nodes.
	LoseLarge(node, mtu int) error
	// ClosePeerPort drops what is sent to the node's peer port. Connections that the node opens still work.
	ClosePeerPort(node int) error
	// Shape delays, reorders, duplicates, drops and rate-limits packets between nodes, replacing the
	// previous settings. Connections survive the change.
	Shape(Wire) error
	// Traffic returns the packet counts since the last Shape.
	Traffic() Traffic
	// Join undoes every fault of the network.
	Join() error

	// PowerCut kills nodes and discards their unsynced writes.
	PowerCut(nodes ...int) error
	// Fill uses up the space on the node's disk except for leaveBytes, and Free releases it.
	Fill(node int, leaveBytes int64) error
	Free(node int) error
	// Hang blocks writes to the node's disk until Unhang. Do not kill the node meanwhile: it cannot
	// exit.
	Hang(node int) error
	Unhang(node int) error
	// ReadOnly makes the node's disk reject writes, as ext4 does after an error. Repair checks and
	// remounts the disk of a stopped node.
	ReadOnly(node int) error
	Repair(node int) error
	// FailSyncs makes every fsync of the running node fail, until Sync is called.
	FailSyncs(node int) error
	// DelaySyncs is like FailSyncs, but makes every fsync take longer.
	DelaySyncs(node int, delay time.Duration) error
	Sync(node int) error

	// Close stops all nodes and removes everything except data and logs.
	Close() error
}
