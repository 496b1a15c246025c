package waitqueue

import "github.com/treenode/treenode/fsm/tree"

const (
	// An idSet starts a new generation after idSetPeriod microseconds or maxIDsPerPeriod ids.
	idSetPeriod     tree.Time = 60e6
	maxIDsPerPeriod           = 1 << 18
)

// An idSet remembers recently added ids, in two generations.
type idSet struct {
	current, previous map[tree.UUID]struct{}
	started           tree.Time // when the current generation began
	// horizon is the time from which the set is complete: older ids may have been forgotten.
	horizon tree.Time
}

func (s *idSet) add(id tree.UUID) {
	if s.current == nil {
		s.current = map[tree.UUID]struct{}{}
	}
	s.current[id] = struct{}{}
}

func (s *idSet) has(id tree.UUID) bool {
	_, current := s.current[id]
	_, previous := s.previous[id]
	return current || previous
}

// expire forgets the older generation if the newer one is old or large.
func (s *idSet) expire(now tree.Time) {
	if now < s.started { // the cluster time was set back
		s.started = now
		s.horizon = min(s.horizon, now)
	}
	if now-s.started < idSetPeriod && len(s.current) < maxIDsPerPeriod {
		return
	}
	if s.previous != nil {
		s.horizon = s.started
	}
	s.previous = s.current
	s.current = nil
	s.started = now
}

// timeOf returns the time in a request id, which is a UUID of version 7 or 8, rounded down to
// milliseconds.
func timeOf(id tree.UUID) tree.Time {
	var millis tree.Time
	for _, b := range id[:6] {
		millis = millis<<8 | tree.Time(b)
	}
	return millis * 1000
}
