package fitness

import (
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

// A leader is slow if its delay exceeds both minDelay and slowFactor times a follower's.
const (
	minDelay   = 150 * time.Millisecond
	slowFactor = 4
)

// A reason says why a leader should resign. Its values are labels of a metric.
type reason string

const (
	fit         reason = ""
	unreachable reason = "unreachable"
	stuck       reason = "stuck"
	slowDisk    reason = "slow_disk"
	slowProcess reason = "slow_process"
)

var explanations = map[reason]string{
	unreachable: "the other voters got its heartbeats, but no responses to their requests",
	stuck:       "the other voters got its heartbeats, but not its log entries",
	slowDisk:    "its disk was much slower than those of the other voters",
	slowProcess: "its process was paused much longer than those of the other voters",
}

// An observation is what a leader knows at one check.
type observation struct {
	term uint64
	// confirmed means that the leader has applied its first entry. Until then no leader serves reads.
	confirmed bool
	// required is the index that a follower needs to take over.
	required uint64
	// waiting means that entries were pending at the previous check, and none has been committed since.
	waiting bool
	// flush is the median time of the last log writes, however old they are. newFlush is the time of
	// the last one, or 0 if nothing has been committed since the previous check.
	flush, newFlush time.Duration
	pause           time.Duration
	// overdue means that the leader has been suspect for long enough to resign.
	overdue bool

	voters    int        // including the leader
	followers []follower // the other voters that responded
}

type follower struct {
	peer.Hello
	// sendFailed means that the last attempt to send it entries failed.
	sendFailed bool
}

// decide reports whether a majority seems to be better off without the leader. If that has lasted long enough
// and is proven, decide also returns the reason to resign that applies to most followers.
func decide(o observation) (suspect bool, resign reason) {
	suspecting, proving := 0, 0
	counts := map[reason]int{}
	for _, f := range o.followers {
		why, proven := o.complaint(f)
		if why == fit || !o.canElect(f) {
			continue
		}
		suspecting++
		if !proven {
			continue
		}
		proving++
		counts[why]++
		if counts[why] > counts[resign] {
			resign = why
		}
	}
	if !o.overdue || proving <= o.voters/2 {
		resign = fit
	}
	return suspecting > o.voters/2, resign
}

// canElect reports whether f can be part of a working majority without the leader. While nothing commits, f may be
// behind: a faulty link seldom stops all followers at the same entry, and one of any majority has the committed log.
func (o observation) canElect(f follower) bool {
	hasLog := f.Last >= o.required
	return f.Term == o.term && (hasLog || o.waiting) && f.Trouble == "" && !f.NeedsClearance && !f.Isolated
}

// complaint returns why f may be better off without the leader. That is not proven if the disk may have
// recovered since its last write, or if the entries may still be crossing a slow link.
func (o observation) complaint(f follower) (why reason, proven bool) {
	isSlow := func(delay time.Duration) bool {
		theirs := time.Duration(f.DelayMicros) * time.Microsecond
		return theirs > 0 && delay > max(minDelay, slowFactor*theirs)
	}
	switch {
	case o.waiting && f.sendFailed:
		return stuck, true
	case isSlow(o.pause):
		return slowProcess, true
	case o.confirmed && f.Unserved:
		return unreachable, true
	case isSlow(o.flush):
		return slowDisk, isSlow(o.newFlush)
	case o.waiting:
		return stuck, false
	}
	return fit, false
}
