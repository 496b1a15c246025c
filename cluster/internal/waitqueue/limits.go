package waitqueue

import "time"

const (
	// MaxPerProject is the number of claims that one project may queue.
	MaxPerProject = 4096
	// MaxTotal is the number of claims in the queue. Each waiting client holds a connection, so
	// this stays well below the API's limit on connections.
	MaxTotal = 3 * MaxPerProject
	// MaxBytesPerProject limits the approximate memory of one project's queued claims.
	MaxBytesPerProject = 16 << 20
	// MaxBytes limits the approximate memory of all queued claims.
	MaxBytes = 3 * MaxBytesPerProject

	// PollTimeout is the longest time for which one request stays open.
	PollTimeout = 5 * time.Second
	// ExpireAfter is how long a client stays in the queue after its last request has ended.
	ExpireAfter = 10 * time.Second
	// KeepPlaceFor is how long its ticket keeps its rank after that. It is the ten minutes that users are
	// promised, and time for the client to notice that the connection is back.
	KeepPlaceFor = 11 * time.Minute
	// maxPlaces limits the ranks that are kept for clients outside the queue.
	maxPlaces = 4 * MaxTotal
	// maxUnservedPlaces is how many of them may be of waits that ended without a claim. One change can
	// reject the whole queue.
	maxUnservedPlaces = MaxTotal
	// reconnectGrace is how long free resources are held back for a client whose connection broke. The
	// client was probably interrupted, so the next in line should not wait for ExpireAfter.
	reconnectGrace = 2 * time.Second
	// RebuildFor is how long a new leader waits for clients to reconnect before it serves the queue.
	RebuildFor = 6 * time.Second
	// unsignedTrustPeriod is how long a new leader accepts the arrival times in unsigned tickets. It covers
	// the time that the Go client takes to give up on a frozen leader.
	unsignedTrustPeriod = 12 * time.Second

	// refuseWithin is how long after its start a claim can be refused.
	refuseWithin = 2 * time.Minute
	// refusedReservationFor is how long a refused claim stays reserved for its holder.
	refusedReservationFor = 5 * time.Minute
	// unwatchedRefusalFor is how long a device is withheld if its host has no agent, or once the client
	// that refused it has left the queue.
	unwatchedRefusalFor = 10 * time.Second
	// maxWithheld limits the withheld devices.
	maxWithheld = 1024

	// quickSteps limits a search that may run in every round, to about 10 ms.
	quickSteps = 200_000
	// planSteps limits each search for a reservation.
	planSteps = 10 * quickSteps
	// quickPlan is the longest that a plan may take and still be repeated after every change.
	quickPlan = 5 * time.Millisecond
	// replanAfter is the shortest time between two looks at a claim for which nothing could be reserved.
	replanAfter = time.Second
)

// A throttle limits some work to a fifth of the time, after a burst of about 200 ms.
type throttle struct{ next time.Time }

func (t *throttle) ready(now time.Time) bool { return !now.Before(t.next) }

// charge records work that ran from start to end.
func (t *throttle) charge(start, end time.Time) {
	if earliest := start.Add(-time.Second); t.next.Before(earliest) {
		t.next = earliest
	}
	t.next = t.next.Add(5 * end.Sub(start))
}
