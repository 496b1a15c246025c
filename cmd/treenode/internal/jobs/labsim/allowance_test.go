package labsim

import (
	"slices"
	"time"
)

// This file says how long a promise may take. Each wait is one that the manual states, or a margin that doc.go lists.

const (
	// atOnce is how long something may take that is promised at once.
	atOnce = 2 * time.Second
	// clockError covers the delays of the network, and the quarter of a second at which a job looks at its clock.
	clockError = 300 * time.Millisecond
	// twoHeartbeats is how long the API may lag behind a reachable machine.
	twoHeartbeats = 2 * (heartbeat + driverTime)
	// rebuild is how long a new leader waits for the waiting claims to return.
	rebuild = 6 * time.Second
	// reconnection is how long a client can take to find another node, if its own fails without closing
	// the connections.
	reconnection = 15 * time.Second
	// dialTimeout is how long a client tries to connect to a node that drops traffic, as in package client.
	dialTimeout = 3 * time.Second
	// returnAfterRestore is how long a client can take to follow a restore, while one of its endpoints is down.
	returnAfterRestore = time.Minute
	// poll is how long a waiting claim's request stays open. The leader notices a silent loss only after that.
	poll = 5 * time.Second
	// maxRenewal is how long a job tries to record its end, or to get its claim back.
	maxRenewal = 5 * time.Second
	// absence is how long a waiting claim can be away before the queue goes on without it.
	absence = 10 * time.Second
	// sweepError is how often the queue looks for absent waiting claims.
	sweepError = 500 * time.Millisecond
	// longestAbsence is how long an absent waiting claim keeps its place in the queue.
	longestAbsence = 10 * time.Minute
	// heartbeatSlack is how late the third heartbeat may be before a host is silent.
	heartbeatSlack = 5 * time.Second
	// silence is how long a host stays out of service after its agent is back.
	silence = time.Minute
	// stopAllowance is how long, beyond one lease, the cluster keeps the claim of a job that does not stop.
	stopAllowance = time.Minute
	// longestElection is the time between two log entries from which a timed claim gets extra time.
	longestElection = 8 * time.Second
	// maxExtraTime limits the extra time that a timed claim gets after an outage.
	maxExtraTime = 5 * time.Minute
)

// outage tracks overlapping faults.
type outage struct {
	active       int
	began, ended time.Time // of the latest period with faults, and of the latest fault
	past         [][2]time.Time
}

// begin records a fault, and returns the function that ends it.
func (o *outage) begin() (end func()) {
	if o.active == 0 {
		o.began = time.Now()
	}
	o.active++
	return func() {
		o.active--
		o.ended = time.Now()
		if o.active == 0 {
			o.past = append(o.past, [2]time.Time{o.began, o.ended})
		}
	}
}

// since reports whether there was a fault at any time after t.
func (o *outage) since(t time.Time) bool { return o.active > 0 || o.ended.After(t) }

// last returns the latest time with a fault.
func (o *outage) last() time.Time {
	if o.active > 0 {
		return time.Now()
	}
	return o.ended
}

// lastOfPeriodBefore is like last, for the latest period with faults that began before t.
func (o *outage) lastOfPeriodBefore(t time.Time) time.Time {
	if o.began.Before(t) {
		return o.last()
	}
	for _, p := range slices.Backward(o.past) {
		if p[0].Before(t) {
			return p[1]
		}
	}
	return time.Time{}
}

// lengthSince returns for how much of the time after t there was a fault.
func (o *outage) lengthSince(t time.Time) (sum time.Duration) {
	for _, p := range o.past {
		sum += max(0, p[1].Sub(later(p[0], t)))
	}
	if o.active > 0 {
		sum += time.Since(later(o.began, t))
	}
	return sum
}

// leadership is what is known about the cluster's leader.
type leadership struct {
	node *node // nil if clients can reach none
	term uint64
	// elected has the epoch and the term of the latest new leader, which was found at electedAt.
	elected   position
	electedAt time.Time
	// absent has the periods without a leader. A change of leader is one, however short.
	absent    outage
	endAbsent func()
	// offset is how far the cluster's time is ahead of the real time. jumpedAt is when offset may last have changed by more
	// than maxSmallJump. smallJumps are its other changes.
	offset     time.Duration
	jumpedAt   time.Time
	smallJumps []jump
	// behindAt is when it may last have been behind. A leader can be too brief for its offset to be seen.
	behindAt time.Time
	// aheadAt is when it last began to be ahead, and correctedAt is when it last jumped back while it was ahead.
	aheadAt, correctedAt time.Time
}

// maxSmallJump is the largest jump of the cluster's time for which the checks only widen their margins. An election can
// cause such a jump.
const maxSmallJump = atOnce

// jump is a change of the cluster's time against the real one, in either direction.
type jump struct {
	at   time.Time
	size time.Duration
}

// watchLeader keeps l.leadership up to date, and checks the jobs' deadlines, until the history ends.
func (l *lab) watchLeader() {
	l.leadership.endAbsent = l.leadership.absent.begin()
	for l.sleep(100 * time.Millisecond) {
		l.findLeader()
		for _, j := range filter(l.jobs, (*labJob).running) {
			j.checkDeadlines()
		}
	}
}

func (l *lab) findLeader() {
	var leader *node
	var term uint64
	s := &l.leadership
	for _, n := range l.nodes {
		running := n.running()
		if running == nil {
			continue
		}
		status := running.Status()
		if status.State != "leader" {
			continue
		}
		if s.elected.epoch < l.epoch || s.elected.index < status.Term {
			s.elected, s.electedAt = position{l.epoch, status.Term}, time.Now()
		}
		if l.cuts[n.name] == 0 && status.Term > term {
			leader, term = n, status.Term
		}
	}
	if leader != s.node || term != s.term {
		if s.node != nil {
			s.endAbsent = s.absent.begin()
		}
		s.node, s.term = leader, term
		if leader != nil {
			s.endAbsent()
			l.logf("%s leads in term %d", leader.name, term)
		} else {
			l.logf("no node leads")
		}
	}
	// Clients know only the first nodes. While these are down, a later one is of no use to them.
	if !slices.ContainsFunc(l.nodes[:l.plan.nodes], (*node).reachable) && leader != nil {
		l.lastNodeCut = time.Now()
	}
	// After a restore, a client tries a node that is down until its request times out, and may then repeat it.
	someDown := slices.ContainsFunc(l.nodes[:l.plan.nodes], func(n *node) bool { return !n.reachable() })
	if someDown && time.Since(l.restoredAt) < returnAfterRestore {
		l.returnedAfterRestore = earlier(time.Now().Add(reconnection), l.restoredAt.Add(returnAfterRestore))
	}
	members := l.members()
	wrong := filter(members, func(n *node) bool { return n.skew.Load() != 0 })
	up := filter(members, (*node).reachable)
	// A restored cluster begins with one node.
	if len(wrong) > 0 && 2*len(wrong) >= len(up) || l.restoring && slices.Contains(wrong, members[0]) {
		l.mostClocksWereWrong = true
	}
	anyBehind := slices.ContainsFunc(wrong, func(n *node) bool { return n.skew.Load() < 0 })
	if s.offset < 0 || (anyBehind && l.mostClocksWereWrong) {
		s.behindAt = time.Now()
	}
	if leader != nil {
		l.checkClock(time.Until(time.UnixMicro(int64(leader.running().Now()))))
	}
}

// checkClock checks that the cluster's time jumps only after most clocks were wrong. A new leader has the time
// from a message of the old one, which can have been late by as much as atOnce.
func (l *lab) checkClock(offset time.Duration) {
	s := &l.leadership
	by := offset - s.offset
	if by.Abs() <= clockError {
		return
	}
	wasAhead := s.offset > maxSmallJump
	s.offset = offset
	l.logf("the cluster's time has jumped by %v", by)
	if by.Abs() <= maxSmallJump {
		s.smallJumps = append(s.smallJumps, jump{time.Now(), by.Abs()})
		return
	}
	s.jumpedAt = time.Now()
	switch {
	case wasAhead && by < 0:
		s.correctedAt = s.jumpedAt
	case !wasAhead && by > 0:
		s.aheadAt = s.jumpedAt
	}
	if !l.mostClocksWereWrong {
		l.fail(accurate, "the cluster's time has jumped by %v, although most clocks were always right", by)
	}
}

// mayHaveGainedOutage reports whether a claim that was made at t, while the cluster's time was ahead, may have got the
// length of an outage from the correction. See "go doc ./cluster/internal/holds".
func (s *leadership) mayHaveGainedOutage(t time.Time) bool {
	return s.aheadAt.Before(t) && s.correctedAt.After(t) && s.absent.since(t)
}

// timeSteadySince reports whether the cluster's time has kept pace with the real one since t, except for driftSince.
func (l *lab) timeSteadySince(t time.Time) bool {
	return !l.excused(excuseLargeJump, !l.leadership.jumpedAt.Before(t))
}

// driftSince returns the sum of the small jumps since t. A check that compares the cluster's time with the real one
// adds it to its margin.
func (l *lab) driftSince(t time.Time) (sum time.Duration) {
	for _, j := range l.leadership.smallJumps {
		if !j.at.Before(t) {
			sum += j.size
		}
	}
	return sum
}

// driftAround returns the sum of the small jumps that may have affected a timestamp made at about t.
func (l *lab) driftAround(t time.Time) time.Duration {
	return l.driftSince(t.Add(-2*maxSmallJump)) - l.driftSince(t.Add(2*maxSmallJump))
}

// drift returns driftSince for the life of the job's claim.
func (j *labJob) drift() time.Duration { return j.lab.driftSince(j.holder().submitted) }

// respondsSince returns since when a leader has responded without delay. A request on a lossy network can
// take any time.
func (l *lab) respondsSince() time.Time {
	return later(l.leadership.absent.last(), l.lossy.last())
}

// servesSince returns since when the queue has been serving. It may be in the future.
func (l *lab) servesSince() time.Time {
	confirmed := l.leadership.absent.last()
	if l.lossy.began.Before(confirmed) { // the wait begins when the leader has committed its first entry
		confirmed = later(confirmed, l.lossy.last())
	}
	return later(confirmed.Add(rebuild), l.lossy.last().Add(atOnce))
}

// reconnectedSince returns since when all clients must have found the leader. It may be in the future.
func (l *lab) reconnectedSince() time.Time {
	t := later(l.unreachable.began, l.lossy.last())
	if absent := &l.leadership.absent; l.unreachable.since(absent.began.Add(-atOnce)) && l.unreachable.began.Before(absent.last()) {
		t = later(t, absent.last()) // there was no other node to find
	}
	found := later(t, l.lastNodeCut).Add(reconnection)
	return later(later(found, l.returnedAfterRestore), l.servesSince())
}

// allowance is how long a difference may last. It counts from when the difference was first seen, or from
// the end of a wait that the manual states.
type allowance struct {
	from   time.Time
	length time.Duration
}

// storeLag is for what the leader does by itself.
func (l *lab) storeLag() allowance { return allowance{l.respondsSince(), atOnce} }

// queueLag is for what the queue does by itself.
func (l *lab) queueLag() allowance { return allowance{l.servesSince(), atOnce} }

// lag is for what the API shows about a machine.
func (m *machine) lag() allowance {
	return allowance{later(later(m.lab.reconnectedSince(), m.foundNodeSince()), m.slow.last()), twoHeartbeats}
}

// foundNodeSince returns when the machine's last outage was over for its clients. If a node had failed by then, they
// have yet to find another. It may be in the future.
func (m *machine) foundNodeSince() time.Time {
	back := m.unreachable.last()
	if nodeBack := m.lab.unreachable.lastOfPeriodBefore(back); nodeBack.After(back) {
		return earlier(nodeBack, back.Add(reconnection))
	}
	return back
}

// cutOffUntil returns until when a request that the machine has sent at t may have been stuck on its way to a node.
func (m *machine) cutOffUntil(t time.Time) time.Time {
	for {
		next := later(m.unreachable.lastOfPeriodBefore(t), m.lab.unreachable.lastOfPeriodBefore(t))
		if !next.After(t) {
			return t
		}
		t = next
	}
}

// connectedSince returns since when the client of a request must have been connected. It may be in the future.
func (r *request) connectedSince() time.Time {
	dialed := r.lab.dialedBy(r.submitted)
	if r.job == nil {
		return later(dialed, r.lab.reconnectedSince())
	}
	t := later(dialed, r.machine.connectedSince())
	if s := r.job.submission; s != nil {
		return later(t, s.delayedUntil())
	}
	return t
}

// dialedBy returns the time by which a client created at t must have tried the nodes that dropped traffic at t. A new
// client does not know which nodes have failed, even if they failed long ago. The result is zero if no node dropped
// traffic.
func (l *lab) dialedBy(t time.Time) time.Time {
	if l.unreachable.lastOfPeriodBefore(t).Before(t) {
		return time.Time{}
	}
	minority := l.plan.nodes / 2 // with more nodes away, there is no leader to find
	return t.Add(time.Duration(minority) * dialTimeout)
}

// connectedSince returns since when the machine's clients must have been connected. It may be in the future.
func (m *machine) connectedSince() time.Time {
	return later(m.lab.reconnectedSince(), m.foundNodeSince().Add(atOnce))
}

// mayMissRenewals reports whether an outage explains that no renewal of a job has just succeeded in time.
// The manual says that an outage of half a lease can be enough.
func (j *labJob) mayMissRenewals() bool {
	l, since := j.lab, time.Now().Add(-lease-atOnce)
	away := l.leadership.absent.lengthSince(since) + j.machine.unreachable.lengthSince(since)
	seeksNode := l.unreachable.since(since) || l.lastNodeCut.After(since) || l.returnedAfterRestore.After(time.Now())
	return away > lease/2-atOnce || seeksNode || l.lossy.since(since)
}
