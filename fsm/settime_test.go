package fsm

import (
	"bytes"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

const wrongBy = 8 * 60 * minute

// entry appends an entry that has no commands.
func (j *testLog) entry(b []byte) {
	j.t.Helper()
	j.index++
	if _, err := j.m.Apply(j.index, b); err != nil {
		j.t.Fatal(err)
	}
}

func claimOf(n int, amount int64) tree.Op {
	allocations := []tree.AllocationOf{{Provider: tree.ByName("host"), Class: "VCPU", Amount: amount}}
	return tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: uuid(n), Allocations: allocations}}}
}

// resumedAhead returns a log with claims 101 and 102 for a day, which then resumes wrongBy ahead.
func resumedAhead(t *testing.T) *testLog { return resumedAheadAt(t, LevelLab) }

func resumedAheadAt(t *testing.T, level int) *testLog {
	j := newTestLog(t, nil)
	j.level(level)
	j.mustApply(tree.CreateProvider{UUID: uuid(1), Name: "host"}, tree.SetInventories{Provider: tree.ByName("host"), Inventories: []tree.InventoryOf{inventory("VCPU")}})
	for _, n := range []int{101, 102} {
		j.mustApply(claimOf(n, 1), tree.SetHold{Consumer: uuid(n), For: int64(24 * 60 * minute)})
	}
	j.at += wrongBy
	j.entry(EncodeResume(j.at))
	return j
}

// A node that started from a snapshot, and so knows of no resume, reaches the same state.
func TestSetTime(t *testing.T) {
	j := resumedAhead(t)
	j.mustApply(claimOf(102, 2))
	j.mustApply(claimOf(103, 1), tree.SetHold{Consumer: uuid(103), For: int64(minute)})
	before, restored := j.m.View(), New(nil)
	if err := restored.Restore(bytes.NewReader(snapshot(t, before)), tree.RunInline); err != nil {
		t.Fatal(err)
	}
	clock := j.at - wrongBy
	shift, ok := before.ShiftBack(j.at, clock)
	if !ok {
		t.Fatal("the step can't be taken back")
	}
	j.entry(EncodeSetTime(clock, shift))
	if _, err := restored.Apply(j.index, EncodeSetTime(clock, shift)); err != nil {
		t.Fatal(err)
	}
	after := j.m.View()
	if got, want := restored.View().Digest(), after.Digest(); got != want {
		t.Errorf("digest after a snapshot %x, want %x", got, want)
	}
	if got := after.LogTime(); got != clock {
		t.Errorf("log time %d, want %d", got, clock)
	}
	for n, by := range map[int]tree.Time{101: 0, 102: 0, 103: -wrongBy} {
		want, _ := before.Tree.HoldOf(uuid(n))
		want.Until += by
		if got, _ := after.Tree.HoldOf(uuid(n)); got != want {
			t.Errorf("hold %d is %+v, want %+v", n, got, want)
		}
	}
	if _, ok := after.ShiftBack(clock, clock-minute); ok {
		t.Error("the step can be taken back twice")
	}

	// An entry that was stamped before the correction undoes it, until the next one.
	j.mustApply(claimOf(104, 1), tree.SetHold{Consumer: uuid(104), For: int64(minute)})
	j.entry(EncodeSetTime(clock, j.m.View().ShiftLate(clock)))
	for n := 103; n <= 104; n++ {
		if got, _ := j.m.View().Tree.HoldOf(uuid(n)); got.Until != clock+minute {
			t.Errorf("after a late entry, hold %d ends at %d, want %d", n, got.Until, clock+minute)
		}
	}
	if err := j.m.View().Tree.Check(); err != nil {
		t.Error(err)
	}
}

func TestShiftBackRefusals(t *testing.T) {
	j := resumedAhead(t)
	v := *j.m.View()
	if _, ok := v.ShiftBack(j.at, j.at-wrongBy-minute); ok {
		t.Error("the time may go back further than it stepped")
	}
	late := j.at + RequestWindow + second
	if _, ok := v.ShiftBack(late, late-wrongBy); ok {
		t.Error("the time may go back more than an hour after the step")
	}
	v.clusterRequests.floor = clusterID(j.at-minute, 1)
	if _, ok := v.ShiftBack(j.at, j.at-wrongBy); ok {
		t.Error("the time may go back to where all request IDs are expired")
	}
}

func TestUncertainty(t *testing.T) {
	j := resumedAhead(t)
	want := func(when string, n int, want tree.Time) {
		t.Helper()
		v := j.m.View()
		c, _ := v.Tree.FindConsumer(uuid(n))
		if got := v.Uncertainty(c); got < want || got > want+minute {
			t.Errorf("%s: the uncertainty of claim %d is %d, want %d", when, n, got, want)
		}
	}
	j.mustApply(claimOf(101, 2))
	j.mustApply(tree.SetHold{Consumer: uuid(102), For: int64(minute)})
	j.mustApply(claimOf(103, 1), tree.SetHold{Consumer: uuid(103), For: int64(minute)})
	want("with new allocations", 101, wrongBy)
	want("with a new end", 102, 0)
	want("made after the boot", 103, 0)

	clock := j.at - wrongBy/2
	shift, _ := j.m.View().ShiftBack(j.at, clock)
	j.entry(EncodeSetTime(clock, shift))
	want("after half of the step was taken back", 101, wrongBy/2)

	j.entry(EncodeSetTime(clock+wrongBy, j.m.View().ShiftForward(clock, clock+wrongBy, clock)))
	want("after the time was advanced", 101, 0)
}

func uncertaintyOf(v *View, n int) tree.Time {
	c, _ := v.Tree.FindConsumer(uuid(n))
	return v.Uncertainty(c)
}

func TestSnapshotKeepsProvisionalTime(t *testing.T) {
	j := resumedAheadAt(t, LevelJobs)
	before := j.m.View()
	after, err := ReadSnapshot(bytes.NewReader(snapshot(t, before)), tree.RunInline)
	if err != nil {
		t.Fatal(err)
	}
	if got := uncertaintyOf(after, 101); got < wrongBy {
		t.Errorf("the uncertainty is %d, want at least %d", got, wrongBy)
	}
	if got, want := after.GraceUntil(tree.Hold{Until: j.at}), j.at+maxGrace; got != want {
		t.Errorf("the grace period ends at %d, want %d", got, want)
	}
	want, _ := before.ShiftBack(j.at, j.at-wrongBy)
	if got, ok := after.ShiftBack(j.at, j.at-wrongBy); !ok || got != want {
		t.Errorf("the correction is %+v, %v; want %+v", got, ok, want)
	}

	// Members of the previous version must be able to read the snapshots of its level.
	if got := resumedAhead(t).m.View().snapshotVersion(); got > snapshotJobs {
		t.Errorf("at level %d, the snapshot has version %d, want at most %d", LevelLab, got, snapshotJobs)
	}
}

func TestUncertaintyOutlastsLaterRestarts(t *testing.T) {
	j := resumedAhead(t)
	restartLater := func(outage tree.Time) {
		j.at += 2 * RequestWindow
		j.mustApply(claimOf(103, 1))
		j.at += outage
		j.entry(EncodeResume(j.at))
	}
	for range maxResumes - 1 {
		restartLater(0)
	}
	if got := uncertaintyOf(j.m.View(), 101); got < wrongBy {
		t.Errorf("the uncertainty is %d, want at least %d", got, wrongBy)
	}
	restartLater(wrongBy)
	if shift, ok := j.m.View().ShiftBack(j.at, j.at-wrongBy); !ok || shift.Since != j.at {
		t.Errorf("after many restarts, the correction is %+v, %v; want one since %d", shift, ok, j.at)
	}
}

func TestEveryJumpOfRunningClocksIsTakenBack(t *testing.T) {
	j := resumedAhead(t)
	for n := range 2 {
		j.at += 24 * 60 * minute
		j.mustApply(claimOf(103, 1))
		right := j.at
		j.entry(EncodeSetTime(right+wrongBy, j.m.View().ShiftForward(right, right+wrongBy, right)))
		shift, ok := j.m.View().ShiftBack(right+wrongBy, right)
		if !ok {
			t.Fatalf("jump %d can't be taken back", n+1)
		}
		j.entry(EncodeSetTime(right, shift))
	}
}

// The first correction goes back to just before an earlier resume. The second must still move what follows.
func TestSecondCorrectionCoversWhatTheFirstWentBackTo(t *testing.T) {
	j := resumedAhead(t)
	first := j.at
	j.at += minute
	j.entry(EncodeResume(j.at))
	for _, clock := range []tree.Time{first - TimeTolerance/2, first - wrongBy} {
		now := j.m.View().LogTime()
		shift, ok := j.m.View().ShiftBack(now, clock)
		if !ok || shift.Since > now {
			t.Fatalf("at %d: got the correction %+v, %t; want one that includes the present", now, shift, ok)
		}
		j.entry(EncodeSetTime(clock, shift))
	}
}
