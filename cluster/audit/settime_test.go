package audit

import (
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// always is the hour since which the time has been wrong if the clocks of a running cluster have jumped.
const always = -1

// setTime corrects the log's time from one hour to another. It has been wrong since the given hour.
func (l *hoursLab) setTime(since, from, to int) {
	l.t.Helper()
	at := func(n int) tree.Time { return tree.Time(hour(n).UnixMicro()) }
	shift := tree.Shift{By: at(to) - at(from)}
	if since != always {
		shift.Since, shift.Revision = at(since), 2
	}
	e := Entry{Index: l.m.View().Index + 1, Term: 1, Data: fsm.EncodeSetTime(at(to), shift)}
	var err error
	if e.Results, err = l.m.Apply(e.Index, e.Data); err != nil {
		l.t.Fatal(err)
	}
	if err := l.w.Add(e); err != nil {
		l.t.Fatal(err)
	}
}

// Claims that begin or end while the time is wrong count for as long as they ran.
func TestHoursAcrossCorrection(t *testing.T) {
	for _, wrong := range []int{2, 10, 50} { // the time at the boot in hour 10
		l := newHoursLab(t)
		l.at(1, claimGPUs(1, "eva", "h100", 1))
		l.at(wrong, claimGPUs(2, "bob", "a100", 1), tree.SetHold{Consumer: tree.UUID{2}, For: 3600e6})
		l.at(wrong+1, releaseClaim(1))
		l.setTime(wrong, wrong+2, 12)
		l.check(l.query(0, 13), "0-13: bob A100=3, eva H100=10")
	}
}

func TestHoursWithoutAClaimAcrossCorrection(t *testing.T) {
	for _, wrong := range []int{3, 10, 50} { // the time at the boot in hour 10
		l := newHoursLab(t)
		job := tree.UUID{1}
		l.at(1, claimGPUs(1, "eva", "h100", 1), tree.SetHold{Consumer: job, Lease: 30})
		l.at(2, tree.EndHolds{Holds: []tree.EndedHold{{Consumer: job, Revision: l.m.View().Tree.Revision()}}})
		l.at(wrong, tree.Resume{Consumer: job})
		l.setTime(wrong, wrong+2, 12)
		l.check(l.query(0, 13), "0-13: eva H100=12")
	}
}

// Like the fair order, the hours leave out a jump of running clocks, whether or not it is taken back.
func TestHoursAcrossJump(t *testing.T) {
	l := newHoursLab(t)
	l.at(1, claimGPUs(1, "eva", "h100", 1), claimGPUs(2, "bob", "a100", 1))
	l.setTime(always, 3, 11)
	l.at(12, releaseClaim(1))
	l.check(l.query(8, 13), "8-13: bob A100=4, eva H100=3")
	l.setTime(always, 13, 5)
	l.check(l.query(0, 6), "0-6: bob A100=5, eva H100=3")
}
