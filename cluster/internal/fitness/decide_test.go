package fitness

import (
	"testing"
	"time"
)

func TestDecide(t *testing.T) {
	const ms = time.Millisecond
	type change func(*observation)
	first := func(n int, edit func(*follower)) change {
		return func(o *observation) {
			for i := range n {
				edit(&o.followers[i])
			}
		}
	}
	unserved := func(n int) change { return first(n, func(f *follower) { f.Unserved = true }) }
	failed := func(n int) change { return first(n, func(f *follower) { f.sendFailed = true }) }
	delayed := func(n int, d time.Duration) change {
		return first(n, func(f *follower) { f.DelayMicros = d.Microseconds() })
	}
	flush := func(median, latest time.Duration) change {
		return func(o *observation) { o.flush, o.newFlush = median, latest }
	}
	size := func(voters, responding int) change {
		return func(o *observation) {
			o.voters, o.followers = voters, nil
			for range responding {
				o.followers = append(o.followers, follower{Term: 7, Last: 100, DelayMicros: 1000})
			}
		}
	}
	slow := flush(300*ms, 300*ms)
	behind := first(1, func(f *follower) { f.Last-- })
	waiting := func(o *observation) { o.waiting = true }
	paused := func(o *observation) { o.pause = 250 * ms }

	for _, tc := range []struct {
		name    string
		changes []change
		suspect bool
		resign  reason
	}{
		{"healthy", nil, false, fit},
		{"closed ports", []change{unserved(2)}, true, unreachable},
		{"closed ports, briefly", []change{unserved(2), func(o *observation) { o.overdue = false }}, true, fit},
		{"one follower is not served", []change{unserved(1)}, false, fit},
		{"the leader still replays its log", []change{unserved(2), func(o *observation) { o.confirmed = false }}, false, fit},
		{"large packets are lost", []change{waiting, failed(2)}, true, stuck},
		{"large packets are lost, and one follower is behind", []change{waiting, failed(2), behind}, true, stuck},
		{"slow links, and one follower is behind", []change{waiting, behind}, true, fit},
		{"slow links", []change{waiting}, true, fit},
		{"one slow link and one broken", []change{waiting, failed(1)}, true, fit},
		{"sending fails, but entries commit", []change{failed(2)}, false, fit},
		{"slow disk", []change{slow}, true, slowDisk},
		{"slow disk, no recent write", []change{flush(300*ms, 0)}, true, fit},
		{"the disk has recovered", []change{flush(300*ms, ms)}, true, fit},
		{"one slow write", []change{flush(ms, time.Second)}, false, fit},
		{"slower, but fast enough", []change{flush(150*ms, 150*ms)}, false, fit},
		{"all are slow", []change{slow, delayed(2, 75*ms)}, false, fit},
		{"one follower is slow too", []change{slow, delayed(1, 300*ms)}, false, fit},
		{"paused", []change{paused}, true, slowProcess},
		{"all are overloaded", []change{paused, delayed(2, 100*ms)}, false, fit},
		{"slow beside an older version", []change{slow, delayed(1, 0)}, false, fit},
		{"stuck beside older versions", []change{waiting, failed(2), delayed(2, 0)}, true, stuck},
		{"a follower is isolated", []change{slow, first(1, func(f *follower) { f.Isolated = true })}, false, fit},
		{"a follower has trouble", []change{slow, first(1, func(f *follower) { f.Trouble = "disk full" })}, false, fit},
		{"a follower may not vote", []change{slow, first(1, func(f *follower) { f.NeedsClearance = true })}, false, fit},
		{"a follower is behind", []change{slow, behind}, false, fit},
		{"a follower has another term", []change{slow, first(1, func(f *follower) { f.Term-- })}, false, fit},
		{"a follower is down", []change{size(3, 1), slow}, false, fit},
		{"one voter", []change{size(1, 0), slow}, false, fit},
		{"two voters", []change{size(2, 1), slow}, false, fit},
		{"two of four", []change{size(4, 3), unserved(2)}, false, fit},
		{"three of five", []change{size(5, 3), unserved(3)}, true, unreachable},
		{"different reasons", []change{size(5, 3), slow, unserved(1)}, true, slowDisk},
	} {
		o := observation{term: 7, confirmed: true, required: 100, overdue: true}
		size(3, 2)(&o)
		for _, apply := range tc.changes {
			apply(&o)
		}
		if suspect, resign := decide(o); suspect != tc.suspect || resign != tc.resign {
			t.Errorf("%s: got suspect %v and reason %q, want %v and %q", tc.name, suspect, resign, tc.suspect, tc.resign)
		}
	}
}
