package tree

import (
	"fmt"
	"math"
	"testing"
)

const (
	hourMicros = 60 * 60 * second
	weekMicros = 7 * 24 * hourMicros
)

func gpuPool(t *testing.T, rules Rules) *State {
	t.Helper()
	return applyAt(t, New().WithRules(rules), 1, create(1, "pool", ""), setInventories("pool", inv("PGPU", 1<<30), inv("VCPU", 8)))
}

func claimGPUs(consumer int, user string, gpus int64) Claim {
	c := claimOp(consumer, alloc("pool", "PGPU", gpus))
	c.Consumers[0].User = user
	return c
}

// wantGPUHours allows for rounding.
func wantGPUHours(t *testing.T, s *State, user string, at Time, want float64) {
	t.Helper()
	if got := float64(s.GPUTime(user, at)) / hourMicros; math.Abs(got-want) > want/1e5 {
		t.Errorf("%q has %v GPU-hours after %v hours, want %v", user, got, float64(at)/hourMicros, want)
	}
}

// heldFor returns the GPU-hours of a GPU that has been held for the last hours.
func heldFor(hours float64) float64 { return 168 / math.Ln2 * -math.Expm1(-math.Ln2*hours/168) }

func TestGPUTimeGrowsAndIsHalvedEachWeek(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesFifth), hourMicros, claimGPUs(10, "ann", 2), claimGPUs(11, "", 1), claimGPUs(12, "", 2), claimOp(13, alloc("pool", "VCPU", 1)))
	wantGPUHours(t, s, "ann", hourMicros+second, 2*heldFor(1.0/3600))
	wantGPUHours(t, s, "ann", 11*hourMicros, 2*heldFor(10))
	wantGPUHours(t, s, "", 11*hourMicros, 3*heldFor(10))
	wantGPUHours(t, s, "bob", 11*hourMicros, 0)
	wantGPUHours(t, s, "ann", 0, 0) // a clock that is behind

	s = applyAt(t, s, 11*hourMicros, claimGPUs(10, "bob", 2))
	wantGPUHours(t, s, "ann", 11*hourMicros+2*weekMicros, 2*heldFor(10)/4)
	wantGPUHours(t, s, "bob", 12*hourMicros, 2*heldFor(1))

	s = applyAt(t, s, 12*hourMicros, Release{[]UUID{testUUID(10)}})
	wantGPUHours(t, s, "bob", 12*hourMicros+weekMicros, heldFor(1))
	wantGPUHours(t, s, "bob", math.MaxInt64, 0)
}

func TestGPUTimeDoesNotOverflow(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesFifth), 1, claimGPUs(10, "ann", 1<<29))
	s = applyAt(t, s, 1000*weekMicros, claimGPUs(11, "ann", 1<<29))
	wantGPUHours(t, s, "ann", 2000*weekMicros, maxCountedGPUs*168/math.Ln2)
}

func TestGPUTimeCountsClaimsFromBeforeTheUpgrade(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesFourth), hourMicros, claimGPUs(11, "ann", 1))
	s = applyAt(t, s, 5*hourMicros, claimGPUs(10, "ann", 2))
	wantGPUHours(t, s, "ann", 9*hourMicros, 0)
	wantGPUHours(t, s.WithRules(RulesFifth), "ann", 9*hourMicros, heldFor(8)+2*heldFor(4))
	wantGPUHours(t, s, "ann", 9*hourMicros, 0)
}

func TestGPUTimeSurvivesRestoreAndCorrectedClock(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesFifth), 100*weekMicros, claimGPUs(10, "ann", 1))
	s = applyAt(t, s, 100*weekMicros+hourMicros, Release{[]UUID{testUUID(10)}})
	s, err := s.Renumbered(s.Revision()+1000, func(_ string, g Generation) uint64 { return g.Generation })
	if err != nil {
		t.Fatal(err)
	}
	b := s.Batch()
	if _, err := b.ShiftTimes(weekMicros+hourMicros, Shift{By: -99 * weekMicros, Since: 100 * weekMicros}); err != nil {
		t.Fatal(err)
	}
	wantGPUHours(t, b.State(), "ann", 2*weekMicros+hourMicros, heldFor(1)/2)
}

func TestGPUTimesOfLightUsersAreForgotten(t *testing.T) {
	tables := gpuPool(t, RulesFifth).tables
	tables.addGPUs("holder", 1, 1)
	tables.addGPUs("heavy", 100, 1)
	tables.addGPUs("heavy", -100, second)
	for i := range 2 * MaxGPUTimes {
		tables.addGPUs(fmt.Sprint(i), 1, second)
		tables.addGPUs(fmt.Sprint(i), -1, 2*second)
	}
	s := &State{tables: tables}
	if n := s.NumGPUTimes(); n > MaxGPUTimes {
		t.Errorf("%d users are recorded, want at most %d", n, MaxGPUTimes)
	}
	wantGPUHours(t, s, "holder", hourMicros, heldFor(1))
	wantGPUHours(t, s, "heavy", second, 100*heldFor(1.0/3600))
}

func TestDeclaredEnd(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesFifth), second, claimGPUs(10, "ann", 1),
		SetHold{testUUID(10), 60 * second, 30}, SetHoldTerms{testUUID(10), HoldTerms{Grace: 10, Backfill: true}})
	end := func() Time {
		c, _ := s.FindConsumer(testUUID(10))
		h, _ := c.Hold()
		return c.DeclaredEnd(h) / second
	}
	equal(t, "the end with the grace period", end(), 71)
	s = applyAt(t, s, second, SetHold{testUUID(10), 90 * second, 30})
	equal(t, "the end after an extension", end(), 101)
	s = applyAt(t, s, second, SetUserLimit{"ann", DurationClass, 95})
	equal(t, "the end under a longest duration", end(), 96)
	hold, _ := s.HoldOf(testUUID(10))
	s = applyAt(t, s, 40*second, EndHolds{[]EndedHold{{testUUID(10), hold.Revision}}})
	s = applyAt(t, s, 50*second, Resume{testUUID(10)})
	hold, _ = s.HoldOf(testUUID(10))
	equal(t, "the terms of the resumed claim", hold.HoldTerms, HoldTerms{Grace: 10, Backfill: true})
}

func TestBackfilledLeaseIsOverdue(t *testing.T) {
	for _, backfill := range []bool{false, true} {
		s := applyAt(t, gpuPool(t, RulesFifth), second, claimGPUs(10, "ann", 1),
			SetHold{testUUID(10), 59 * second, 30}, SetHoldTerms{testUUID(10), HoldTerms{Grace: 10, Backfill: backfill}})
		hold, _ := s.HoldOf(testUUID(10))
		equal(t, "overdue after the grace period, a lease and a minute", s.Overdue(testUUID(10), hold, 160*second), false)
		equal(t, "overdue a second later", s.Overdue(testUUID(10), hold, 161*second), backfill)
	}
}
