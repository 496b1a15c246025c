package scheduler

// A Pacer limits the time that rounds spend on work which can take long on a large farm.
type Pacer interface {
	// Run calls f, unless the work has to wait for a later round. It reports whether it did.
	Run(w Work, f func()) bool
}

// Work describes something that a Pacer may postpone.
type Work struct {
	Kind  WorkKind
	Shape Shape
	// Repeated is set if the round can go on with the result of the same work on an earlier state.
	Repeated bool
}

// WorkKind is a kind of Work.
type WorkKind int

// The kinds of work.
const (
	// Search looks for room without a limit on its steps.
	Search WorkKind = iota
	// Plan finds the machines to reserve.
	Plan
	// Judge finds out whether waiting can help a shape.
	Judge
	// Confirm checks that waiting still helps. Meanwhile the shape only keeps its place and its shares.
	Confirm
)

const (
	// quickSteps limits a search that may run in every round, to about 10 ms.
	quickSteps = 200_000
	// planSteps limits each search for a reservation.
	planSteps = 10 * quickSteps
)

// paced calls f if the round's pacer allows it, and reports whether it did.
func (r *Round) paced(kind WorkKind, c *Claim, repeated bool, f func()) bool {
	if r.pacer == nil {
		f()
		return true
	}
	return r.pacer.Run(Work{Kind: kind, Shape: c.shape, Repeated: repeated}, f)
}
