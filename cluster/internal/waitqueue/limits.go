package waitqueue

import (
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
)

const (
	// PollTimeout is the longest time for which one request stays open.
	PollTimeout = 5 * time.Second
	// ExpireAfter is how long a client stays in the queue after its last request has ended.
	ExpireAfter = 10 * time.Second
	// KeepPlaceFor is how long its ticket keeps its rank after that. It is the ten minutes that users are
	// promised, and time for the client to notice that the connection is back.
	KeepPlaceFor = 11 * time.Minute
	// maxPlaces limits the ranks that are kept for clients outside the queue.
	maxPlaces = 4 * scheduler.MaxTotal
	// maxUnservedPlaces is how many of them may be of waits that ended without a claim. One change can
	// reject the whole queue.
	maxUnservedPlaces = scheduler.MaxTotal
	// reconnectGrace is how long free resources are held back for a client whose connection broke. The
	// client was probably interrupted, so the next in line should not wait for ExpireAfter.
	reconnectGrace = 2 * time.Second
	// RebuildFor is how long a new leader waits for clients to reconnect before it serves the queue, unless that was empty.
	RebuildFor = 6 * time.Second
	// unsignedTrustPeriod is how long a new leader accepts the arrival times in unsigned tickets. It covers
	// the time that the Go client takes to give up on a frozen leader.
	unsignedTrustPeriod = 12 * time.Second

	// refuseWithin is how long after its start a claim can be refused.
	refuseWithin = 2 * time.Minute
	// maxWithholdFor limits how long one refusal withholds a device.
	maxWithholdFor = 5 * time.Minute
	// maxSpellGap is how long a device must be usable for its next problem to count as a new one.
	maxSpellGap = 2 * time.Minute
	// unwatchedRefusalFor is how long a device is withheld if its host has no agent, or once the client
	// that refused it has left the queue.
	unwatchedRefusalFor = 10 * time.Second
	// maxWithheld limits the withheld devices.
	maxWithheld = 1024
)
