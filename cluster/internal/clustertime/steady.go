package clustertime

import (
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// The cluster time gains or loses at most one part in nearSlew while it is within fsm.TimeTolerance of the
// clocks, and one in farSlew otherwise.
const nearSlew, farSlew = 10, 1000

// maxFollowDelay is how long after a correction the leader may still report the old time, and how late a
// node may apply a small correction. Later, it can't tell whether its time already includes the correction.
const maxFollowDelay = 10 * time.Second

// steadyTime extrapolates the cluster time with the local monotonic clock.
type steadyTime struct {
	mu        sync.Mutex
	known     bool
	baseLocal time.Time     // local time, with a monotonic reading
	base      tree.Time     // cluster time at baseLocal
	offset    time.Duration // how far the median clock was ahead of base
	// skews maps the node ID of each voter that responded to how far its clock is ahead of the median.
	skews map[string]time.Duration
	// agreed is set if the clocks of a majority were close to the median.
	agreed bool
	// behindAt is the local time of a resume at which the clocks were far behind the log.
	behindAt time.Time
	// resuming is set from when the time is taken from the clocks until the log says so.
	resuming bool
	// stampOffset is added to stamps while the time is about to be set back.
	stampOffset tree.Time
	// followed is the log index up to which base includes the KindSetTime entries, and setAt the local time at
	// which one last changed base.
	followed uint64
	setAt    time.Time
	// received is the time that was last taken from a peer or the clocks, as corrected since.
	received tree.Time
}

func duration(t tree.Time) time.Duration { return time.Duration(t) * time.Microsecond }

// now returns the cluster time, or false if it is unknown. It first follows set, so that the result is never
// on an older scale than a view that was read before.
func (s *steadyTime) now(set fsm.TimeSet) (now, stamp tree.Time, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if set.Index > s.followed {
		s.follow(set)
	}
	if !s.known {
		return 0, 0, false
	}
	now = s.nowLocked()
	return now, now + s.stampOffset, true
}

// follow applies a correction, unless the time seems to include it already. See also Reading.Applied.
func (s *steadyTime) follow(set fsm.TimeSet) {
	s.followed = set.Index
	now := s.nowLocked()
	sinceOld, sinceNew := duration(now-(set.At-set.By)), duration(now-set.At)
	recent := sinceOld > -duration(fsm.TimeTolerance) && sinceOld < max(maxFollowDelay, duration(set.By).Abs()/2)
	// Hours after a step back, the corrected time passes the old one, and looks like it.
	receivedBefore := duration(s.received-(set.At-set.By)) < maxFollowDelay
	onOldScale := recent && receivedBefore && sinceOld.Abs() < sinceNew.Abs()
	if !s.known || s.resuming || !onOldScale {
		return
	}
	s.offset -= duration(now-s.base) - time.Since(s.baseLocal) + duration(set.By)
	s.baseLocal, s.base = time.Now(), now+set.By
	s.received += set.By
	s.stampOffset = 0
	s.setAt = time.Now()
	s.behindAt = time.Time{}
}

func (s *steadyTime) nowLocked() tree.Time {
	elapsed := time.Since(s.baseLocal)
	limit := elapsed / nearSlew
	if s.offset.Abs() > duration(fsm.TimeTolerance) {
		limit = elapsed / farSlew
	}
	return s.base + tree.Time((elapsed + min(max(s.offset, -limit), limit)).Microseconds())
}

// set steps the cluster time to r. It ignores a time that a peer may have reported before the last
// correction.
func (s *steadyTime) set(r Reading, resuming bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.setAt.IsZero() && time.Since(s.setAt) <= peer.HelloTimeout {
		return
	}
	s.known, s.resuming = true, resuming
	s.baseLocal, s.base = time.Now(), r.Time
	s.offset = 0
	s.received = r.Time
	s.followed = max(s.followed, r.Applied)
}

// slewTo starts slewing the cluster time towards clocks, the median wall clock.
func (s *steadyTime) slewTo(clocks time.Time, skews map[string]time.Duration, agreed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.nowLocked()
	s.baseLocal, s.base = time.Now(), now
	s.skews, s.agreed = skews, agreed
	s.offset = clocks.Sub(time.UnixMicro(int64(now)))
	if s.resuming && s.offset < -duration(fsm.TimeTolerance) {
		s.behindAt = time.Now()
	}
}

func (s *steadyTime) isResuming() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resuming
}

// endResume ends resuming, and makes up for a time that is behind the log's.
func (s *steadyTime) endResume(behind tree.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resuming && behind > 0 {
		// The last leader stopped when its stamps had gone back, but the log's time had not.
		s.base += behind
		s.offset -= duration(behind)
	}
	s.resuming = false
}

func (s *steadyTime) holdBack(by tree.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stampOffset = by
}

func (s *steadyTime) voterSkews() map[string]time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.skews
}

// comparison returns the result of the last comparison of clocks.
func (s *steadyTime) comparison() (offset tree.Time, agreed bool, behindAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return tree.Time(s.offset.Microseconds()), s.agreed, s.behindAt
}
