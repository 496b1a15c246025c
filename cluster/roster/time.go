package roster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/singleflight"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Entries do not set the log's time back, and request IDs more than an hour older
// than it are rejected. Wall clocks therefore must not set it: one clock, or all
// clocks of a site, can be hours off. Instead the cluster keeps its own time, which
// advances with the leader's monotonic clock. Followers receive it about once a
// second (see clearance.go) and continue from there if they become leader.
//
// The median of the voters' wall clocks (the lower median, for an even number) slews
// the cluster time: quickly over the last few seconds, and otherwise so slowly that
// durations stay true. A brief clock error thus has no real effect.
//
// If no reachable voter knows the time, after all have restarted, it resumes at the
// later of the newest time in the log and the median clock. That clock may be wrong,
// so the leader can correct the time afterwards through the log; see settime.go.

// The cluster time gains or loses at most one part in nearSlew while it is within
// fsm.TimeTolerance of the clocks, and one in farSlew otherwise.
const nearSlew, farSlew = 10, 1000

// clockSyncInterval is how often the leader compares clocks.
const clockSyncInterval = 5 * time.Second

// maxClockSkew is how far a clock may be from the median before it is reported.
const maxClockSkew = time.Second

// maxFollowDelay is how long after a correction the leader may still report the old
// time, and how late a node may apply a small correction. Later, it can't tell whether
// its time already includes the correction.
const maxFollowDelay = 10 * time.Second

// clusterTime is a node's view of the cluster time.
type clusterTime struct {
	mu        sync.Mutex
	known     bool
	baseLocal time.Time     // local time, with a monotonic reading
	base      tree.Time     // cluster time at baseLocal
	offset    time.Duration // how far the median clock was ahead of base
	// skews maps the node ID of each voter that responded to how far its clock is
	// ahead of the median.
	skews map[string]time.Duration
	// agreed is set if the clocks of a majority were close to the median.
	agreed bool
	// behindAt is the local time of a resume at which the clocks were far behind the log.
	behindAt time.Time
	// resuming is set from when the time is taken from the clocks until the log says so.
	resuming bool
	// stampOffset is added to stamps while the time is about to be set back.
	stampOffset tree.Time
	// followed is the index of the last KindSetTime entry seen, and setAt the local
	// time at which one last changed base.
	followed uint64
	setAt    time.Time
	// received is the time that was last taken from a peer or the clocks, as corrected since.
	received tree.Time

	fetch     singleflight.Group // of fetchTime
	lastFetch time.Time
}

// now returns the cluster time, or false if it is unknown. It first follows set, so
// that the result is never on an older scale than a view that was read before.
func (c *clusterTime) now(set fsm.TimeSet) (now, stamp tree.Time, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if set.Index > c.followed {
		c.follow(set)
	}
	if !c.known {
		return 0, 0, false
	}
	now = c.nowLocked()
	return now, now + c.stampOffset, true
}

// follow applies a correction, unless the time already includes it: this node may
// have received the leader's time first, or be replaying an old entry.
func (c *clusterTime) follow(set fsm.TimeSet) {
	c.followed = set.Index
	now := c.nowLocked()
	sinceOld, sinceNew := duration(now-(set.At-set.By)), duration(now-set.At)
	recent := sinceOld > -duration(fsm.TimeTolerance) && sinceOld < max(maxFollowDelay, duration(set.By).Abs()/2)
	// Hours after a step back, the corrected time passes the old one, and looks like it.
	receivedBefore := duration(c.received-(set.At-set.By)) < maxFollowDelay
	if c.known && !c.resuming && recent && receivedBefore && sinceOld.Abs() < sinceNew.Abs() {
		c.offset -= duration(now-c.base) - time.Since(c.baseLocal) + duration(set.By)
		c.baseLocal, c.base, c.stampOffset, c.setAt = time.Now(), now+set.By, 0, time.Now()
		c.behindAt, c.received = time.Time{}, c.received+set.By
	}
}

func duration(t tree.Time) time.Duration { return time.Duration(t) * time.Microsecond }

func (c *clusterTime) nowLocked() tree.Time {
	elapsed := time.Since(c.baseLocal)
	limit := elapsed / nearSlew
	if c.offset.Abs() > duration(fsm.TimeTolerance) {
		limit = elapsed / farSlew
	}
	return c.base + tree.Time((elapsed + min(max(c.offset, -limit), limit)).Microseconds())
}

// set steps the cluster time to now. It ignores a time that a peer may have reported
// before the last correction.
func (c *clusterTime) set(now tree.Time, resuming bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.setAt.IsZero() || time.Since(c.setAt) > peer.HelloTimeout {
		c.known, c.baseLocal, c.base, c.offset, c.resuming = true, time.Now(), now, 0, resuming
		c.received = now
	}
}

// slewTo starts slewing the cluster time towards clocks, the median wall clock.
func (c *clusterTime) slewTo(clocks time.Time, ahead map[string]time.Duration, agreed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.nowLocked()
	c.baseLocal, c.base, c.skews, c.agreed = time.Now(), now, ahead, agreed
	c.offset = clocks.Sub(time.UnixMicro(int64(now)))
	if c.resuming && c.offset < -duration(fsm.TimeTolerance) {
		c.behindAt = time.Now()
	}
}

func (c *clusterTime) holdBack(by tree.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stampOffset = by
}

func (c *clusterTime) voterSkews() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skews
}

// Time returns the cluster time, or false if this node does not know it.
func (r *Roster) Time() (tree.Time, bool) {
	now, _, known := r.time.now(r.View().LastTimeSet())
	return now, known
}

// comparison returns the result of the last comparison of clocks.
func (c *clusterTime) comparison() (offset tree.Time, agreed bool, behindAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return tree.Time(c.offset.Microseconds()), c.agreed, c.behindAt
}

// Resuming reports whether this node took the cluster time from the clocks, and has
// not called Resumed since.
func (r *Roster) Resuming() bool {
	r.time.mu.Lock()
	defer r.time.mu.Unlock()
	return r.time.resuming
}

// Resumed records that an entry with this node's time is committed.
func (r *Roster) Resumed() {
	now, _ := r.Time() // passes over the corrections that were replayed
	behind := r.View().LogTime() - now
	r.time.mu.Lock()
	defer r.time.mu.Unlock()
	if r.time.resuming && behind > 0 {
		// The last leader stopped when its stamps had gone back, but the log's time had not.
		r.time.base, r.time.offset = r.time.base+behind, r.time.offset-duration(behind)
	}
	r.time.resuming = false
}

// Clocks returns how far each voter's clock was ahead of the median at this node's
// last comparison, by node ID.
func (r *Roster) Clocks() map[string]time.Duration { return r.time.voterSkews() }

// Stamp returns the timestamp for a new log entry.
func (r *Roster) Stamp() (tree.Time, error) {
	_, now, ok := r.time.now(r.View().LastTimeSet())
	if !ok {
		return 0, errs.New(errs.NoLeader, nil, "this node does not know the cluster time yet")
	}
	return now, nil
}

// Now returns this node's best estimate of the cluster time. If the node has not
// received the time yet, it queries the leader. If the leader is too old to report
// one, Now falls back on the log and the local clock.
func (r *Roster) Now() tree.Time {
	now, ok := r.Time()
	if !ok {
		now, ok = r.fetchTime()
	}
	if ok {
		return now
	}
	return max(r.View().LogTime(), tree.Time(r.Config.Clock().UnixMicro()))
}

// fetchTime queries the leader for the cluster time. Concurrent callers share one
// request, and at most one is sent per reportInterval.
func (r *Roster) fetchTime() (tree.Time, bool) {
	<-r.time.fetch.DoChan("", func() (_ any, _ error) {
		_, known := r.Time()
		leader, self, hasLeader := r.Leader()
		if known || !hasLeader || self || time.Since(r.time.lastFetch) < reportInterval {
			return
		}
		r.time.lastFetch = time.Now()
		if h, err := r.Greet(context.Background(), leader); err == nil {
			r.adoptLeaderTime(h.Time)
		}
		return
	})
	return r.Time()
}

// formatSkew describes a clock skew coarsely, so that successive comparisons yield
// the same message.
func formatSkew(ahead time.Duration) string {
	amount, direction := "seconds", " ahead"
	if ahead.Abs() >= time.Minute {
		amount = ahead.Abs().Round(time.Minute).String()
	}
	if ahead < 0 {
		direction = " behind"
	}
	return amount + direction
}

// clockSample holds one voter's wall clock and cluster time.
type clockSample struct {
	server raft.ServerID
	offset *time.Duration // how far its clock is ahead of the local start time plus elapsed time; nil if unreachable
	now    tree.Time      // the cluster time it reported; 0 if unknown
}

// AgreeOnTime compares the voters' clocks, and initializes the cluster time if this
// node does not know it. If urgent is set, it waits only for a majority.
func (r *Roster) AgreeOnTime(ctx context.Context, urgent bool) error {
	servers, err := r.Servers()
	if err != nil {
		return err
	}
	start := time.Now()
	samples := make(chan clockSample, len(servers))
	voters := 0
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters++
			go func() { samples <- r.sampleClock(ctx, s, start) }()
		}
	}
	_, known := r.Time()
	peerTime := tree.Time(0)
	var clocks []time.Duration
	ahead := make(map[string]time.Duration, voters)
	for range voters {
		a := <-samples
		if a.offset != nil {
			clocks = append(clocks, *a.offset)
			ahead[peer.NodeOf(string(a.server))] = *a.offset
			peerTime = max(peerTime, a.now)
		}
		// If no voter has reported the cluster time so far, a slower one still
		// might.
		if urgent && (known || peerTime != 0) && len(clocks) > voters/2 {
			break
		}
	}
	if len(clocks) <= voters/2 {
		return errs.New(errs.NotReady, nil, "only %d of %d voters reported their time, which is not a majority", len(clocks), voters)
	}
	slices.Sort(clocks)
	median := clocks[(len(clocks)-1)/2]
	agreeing := 0
	for server := range ahead {
		if ahead[server] -= median; ahead[server].Abs() > maxClockSkew {
			r.Observe(event.Event{Kind: event.Clock, Err: errors.New("the clock of " + server + " was " + formatSkew(ahead[server]))})
		}
		if ahead[server].Abs() <= duration(fsm.TimeTolerance) {
			agreeing++
		}
	}
	now := start.Round(0).Add(median + time.Since(start))
	switch {
	case known:
	case peerTime != 0:
		r.time.set(peerTime, false)
	default:
		newest := r.NewestTime()
		r.time.set(max(newest, tree.Time(now.UnixMicro())), newest != 0)
	}
	r.time.slewTo(now, ahead, agreeing > voters/2)
	return nil
}

// sampleClock queries a voter for its wall clock and the cluster time. A version
// that does not report its clock is assumed to have the same clock as this node.
func (r *Roster) sampleClock(ctx context.Context, s raft.Server, start time.Time) clockSample {
	a := clockSample{server: s.ID}
	clock := r.Config.Clock()
	if !r.IsSelf(s) {
		h, err := r.Greet(ctx, string(s.Address))
		if err != nil || h.RaftID != string(s.ID) {
			return a
		}
		if a.now = tree.Time(h.Time); h.Clock != 0 {
			clock = time.UnixMicro(h.Clock)
		}
	}
	// Round(0) strips the monotonic readings, so that wall clocks are compared.
	ahead := clock.Round(0).Sub(start.Round(0)) - time.Since(start)
	a.offset = &ahead
	return a
}

// KeepTime compares clocks periodically until ctx is canceled, which happens when
// leadership ends. If a comparison fails, the previous result stays in effect.
func (r *Roster) KeepTime(ctx context.Context) {
	for range signal.Every(clockSyncInterval, ctx.Done()) {
		if err := r.AgreeOnTime(ctx, false); err != nil && ctx.Err() == nil {
			r.Log.Debug("cannot compare the nodes' clocks", "reason", err)
		}
	}
}

// adoptLeaderTime sets a follower's cluster time to the value that the leader
// reported.
func (r *Roster) adoptLeaderTime(now int64) {
	if now != 0 && r.Leads() == nil {
		r.time.set(tree.Time(now), false)
	}
}
