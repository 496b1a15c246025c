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
	s := applyAt(t, gpuPool(t, RulesExpiredClaims), hourMicros, claimGPUs(10, "ann", 2), claimGPUs(11, "", 1), claimGPUs(12, "", 2), claimOp(13, alloc("pool", "VCPU", 1)))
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
	s := applyAt(t, gpuPool(t, RulesExpiredClaims), 1, claimGPUs(10, "ann", 1<<29))
	s = applyAt(t, s, 1000*weekMicros, claimGPUs(11, "ann", 1<<29))
	wantGPUHours(t, s, "ann", 2000*weekMicros, maxCountedGPUs*168/math.Ln2)
}

func TestGPUTimeCountsClaimsFromBeforeTheUpgrade(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesLeaseWithEnd), hourMicros, claimGPUs(11, "ann", 1))
	s = applyAt(t, s, 5*hourMicros, claimGPUs(10, "ann", 2))
	wantGPUHours(t, s, "ann", 9*hourMicros, 0)
	wantGPUHours(t, s.WithRules(RulesExpiredClaims), "ann", 9*hourMicros, heldFor(8)+2*heldFor(4))
	wantGPUHours(t, s, "ann", 9*hourMicros, 0)
}

func TestGPUTimeSurvivesRestoreAndCorrectedClock(t *testing.T) {
	s := applyAt(t, gpuPool(t, RulesExpiredClaims), 100*weekMicros, claimGPUs(10, "ann", 1))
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
	tables := gpuPool(t, RulesExpiredClaims).tables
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
	s := applyAt(t, gpuPool(t, RulesExpiredClaims), second, claimGPUs(10, "ann", 1),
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
		s := applyAt(t, gpuPool(t, RulesExpiredClaims), second, claimGPUs(10, "ann", 1),
			SetHold{testUUID(10), 59 * second, 30}, SetHoldTerms{testUUID(10), HoldTerms{Grace: 10, Backfill: backfill}})
		hold, _ := s.HoldOf(testUUID(10))
		equal(t, "overdue after the grace period, a lease and a minute", s.Overdue(testUUID(10), hold, 160*second), false)
		equal(t, "overdue a second later", s.Overdue(testUUID(10), hold, 161*second), backfill)
	}
}

// leaseGPU gives ann a GPU with a lease, for the job with the process ID 7.
func leaseGPU(t *testing.T, at Time) *State {
	t.Helper()
	return applyAt(t, gpuPool(t, RulesHolders), at, claimGPUs(10, "ann", 1), lease(10, 30),
		SetDetails{Consumer: testUUID(10), PID: 7})
}

func endHold(s *State, consumer int) EndHolds {
	hold, _ := s.HoldOf(testUUID(consumer))
	return EndHolds{[]EndedHold{{testUUID(consumer), hold.Revision}}}
}

func reportJob(pid uint32) SetUnclaimed {
	return SetUnclaimed{ByName("pool"), []UnclaimedUse{{Job: true, PID: pid, Providers: []UUID{testUUID(1)}}}}
}

func shifted(t *testing.T, s *State, at Time, shift Shift) *State {
	t.Helper()
	b := s.Batch()
	if _, err := b.ShiftTimes(at, shift); err != nil {
		t.Fatal(err)
	}
	return b.State()
}

func TestGPUTimeCountsAJobWithoutItsClaim(t *testing.T) {
	s := leaseGPU(t, hourMicros)
	expired := applyAt(t, s, 2*hourMicros, endHold(s, 10))
	wantGPUHours(t, applyAt(t, expired, 5*hourMicros, Resume{testUUID(10)}), "ann", 6*hourMicros, heldFor(5))

	reported := applyAt(t, expired, 3*hourMicros, reportJob(7))
	wantGPUHours(t, reported, "ann", 4*hourMicros, heldFor(3))
	wantGPUHours(t, reported, "bob", 4*hourMicros, 0)
	wantGPUHours(t, applyAt(t, reported, 5*hourMicros, Resume{testUUID(10)}), "ann", 6*hourMicros, heldFor(5))
	ended := applyAt(t, reported, 5*hourMicros, SetUnclaimed{Host: ByName("pool")})
	wantGPUHours(t, ended, "ann", 5*hourMicros+weekMicros, heldFor(4)/2)
}

func TestJobWithoutItsClaimPaysForAnOutageOnlyIfItReturns(t *testing.T) {
	s := leaseGPU(t, hourMicros)
	s = applyAt(t, s, 2*hourMicros, endHold(s, 10), reportJob(7))
	equal(t, "a job may use a GPU", s.HasGPUJobs(), true)
	s = s.AfterGap(3*hourMicros, 3*hourMicros+weekMicros, true)
	back := Time(3*hourMicros + weekMicros)
	wantGPUHours(t, s, "ann", back, heldFor(2)/2)

	gone := applyAt(t, s, back, SetUnclaimed{Host: ByName("pool")})
	wantGPUHours(t, gone, "ann", back, heldFor(2)/2)
	equal(t, "a job may use a GPU after its end", gone.HasGPUJobs(), false)

	returned := applyAt(t, s, back, reportJob(7))
	wantGPUHours(t, returned, "ann", back+hourMicros, heldFor(171))
	equal(t, "the next report is news", reportJob(7).IsNews(returned, back+hourMicros), false)
}

// The claim is made in hour 1, and the outage lasts from hour 3 to hour 10.
func TestOutageIsTakenBackHoweverAClaimEnds(t *testing.T) {
	const back = 10 * hourMicros
	job := testUUID(10)
	release := Release{[]UUID{job}}
	leased := applyAt(t, leaseGPU(t, hourMicros), hourMicros, addUser("ann", "member", 1))
	timed := applyAt(t, leased, hourMicros, holdFor(10, 4*60*60))
	permanent := applyAt(t, leased, hourMicros, lease(10, 0))
	seen := func(at Time) Op { return SetLastSeen{[]LastSeen{{job, at}}} }
	for _, c := range []struct {
		name  string
		state *State
		ops   []Op
		want  float64
	}{
		{"expiry", leased, []Op{endHold(leased, 10)}, heldFor(9) - heldFor(7)},
		{"release", leased, []Op{release}, heldFor(9) - heldFor(7)},
		{"claim of nothing", leased, []Op{Claim{[]ConsumerClaim{{Consumer: job}}}}, heldFor(9) - heldFor(7)},
		{"removal of the user", leased, []Op{RemoveUser{"ann", true}}, heldFor(9) - heldFor(7)},
		{"seen before the outage", leased, []Op{seen(3 * hourMicros), release}, heldFor(9) - heldFor(7)},
		{"seen after the outage", leased, []Op{seen(back), release}, heldFor(9)},
		{"made again", leased, []Op{release, claimGPUs(10, "ann", 1)}, heldFor(9)},
		{"timed", timed, []Op{release}, heldFor(9) - heldFor(5)},
		{"timed, with a job", timed, []Op{seen(back), release}, heldFor(9)},
		{"timed, and given a lease", timed, []Op{lease(10, 30), release}, heldFor(9)},
		{"timed, and given a lease in two steps", timed, []Op{lease(10, 0), lease(10, 30), release}, heldFor(9)},
		{"given a new lease at once", leased, []Op{lease(10, 30), release}, heldFor(9) - heldFor(7)},
		{"permanent", permanent, []Op{release}, heldFor(9)},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := c.state.AfterGap(3*hourMicros, back, true)
			awaited := s.BeforeOutage(job)
			wantGPUHours(t, applyAt(t, s, back, c.ops...), "ann", back, c.want)
			equal(t, "BeforeOutage of the earlier state", s.BeforeOutage(job), awaited)
		})
	}
}

// Each change of a hold restarts its lease, so its owner can keep a claim without a renewal.
func TestClaimThatIsKeptByExtensionsCountsInFull(t *testing.T) {
	const back, end = 10 * hourMicros, 20 * hourMicros
	s := leaseGPU(t, hourMicros).AfterGap(3*hourMicros, back, true)
	for at := Time(back); at < end; at += 20 * second {
		s = applyAt(t, s, at, lease(10, 30))
	}
	wantGPUHours(t, applyAt(t, s, end, Release{[]UUID{testUUID(10)}}), "ann", end, heldFor(19))
}

// The claim's end passes in the first outage. Its job returns from that, but not from the second.
func TestTimedClaimCountsThroughAnOutageFromWhichItsJobReturned(t *testing.T) {
	const back, end = 10 * hourMicros, 20 * hourMicros
	job := testUUID(10)
	s := applyAt(t, leaseGPU(t, hourMicros), hourMicros, holdFor(10, 4*60*60))
	s = applyAt(t, s.AfterGap(3*hourMicros, back, true), back, SetLastSeen{[]LastSeen{{job, back}}})
	s = applyAt(t, s.AfterGap(back, end, true), end, Release{[]UUID{job}})
	wantGPUHours(t, s, "ann", end, heldFor(19)-heldFor(10))
}

func TestUnusedRecordIsNotCharged(t *testing.T) {
	s := leaseGPU(t, hourMicros)
	s = applyAt(t, s, 2*hourMicros, endHold(s, 10))
	end := Time(2*hourMicros + weekMicros)
	wantGPUHours(t, applyAt(t, s, 3*hourMicros, reportJob(8)), "ann", end, heldFor(1)/2)

	// The same process has got another claim, and a report from before that arrives late.
	s = applyAt(t, s, 3*hourMicros, claimGPUs(11, "bob", 1), SetDetails{Consumer: testUUID(11), PID: 7})
	wantGPUHours(t, applyAt(t, s, 4*hourMicros, reportJob(7)), "ann", end, heldFor(1)/2)
}

// The boot is in hour 10. Each user's GPUs change while the time is wrong.
func TestCorrectionTakesBackGPUTime(t *testing.T) {
	for _, wrong := range []Time{3 * hourMicros, 18 * hourMicros, 1000 * weekMicros} {
		s := applyAt(t, leaseGPU(t, hourMicros), hourMicros, claimGPUs(11, "bob", 2), claimGPUs(12, "idle", 1))
		s = applyAt(t, s, 2*hourMicros, endHold(s, 10), reportJob(7), Release{[]UUID{testUUID(12)}})
		s = s.AfterGap(3*hourMicros, wrong, true)
		s = applyAt(t, s, wrong, Resume{testUUID(10)}, claimGPUs(12, "idle", 1), claimGPUs(13, "new", 1))
		s = s.AfterGap(wrong, wrong+hourMicros, false)
		s = applyAt(t, s, wrong+hourMicros, Release{[]UUID{testUUID(11)}})
		// The first correction is an hour off.
		s = shifted(t, s, 12*hourMicros, Shift{By: 11*hourMicros - wrong, Since: wrong})
		s = shifted(t, s, 11*hourMicros, Shift{By: -hourMicros, Since: 11 * hourMicros})

		wantGPUHours(t, s, "ann", 11*hourMicros, heldFor(10))
		wantGPUHours(t, s, "bob", 11*hourMicros, 2*heldFor(10))
		wantGPUHours(t, s, "idle", 11*hourMicros, heldFor(10)-heldFor(9)+heldFor(1))
		wantGPUHours(t, s, "new", 11*hourMicros, heldFor(1))
	}
}

func TestGPUTimeCountsOnAfterACorrectionThatGoesTooFar(t *testing.T) {
	s := leaseGPU(t, 2*hourMicros).AfterGap(2*hourMicros, 9*hourMicros, true)
	s = shifted(t, s, hourMicros, Shift{By: -8 * hourMicros, Since: 9 * hourMicros})
	wantGPUHours(t, s, "ann", 2*hourMicros, heldFor(1))
}

func TestGapsAreLimited(t *testing.T) {
	s := leaseGPU(t, 1).AfterGap(1, 2, true)
	for i := range Time(2 * maxGaps) {
		s = s.AfterGap(2+i*minGap, 2+(i+1)*minGap, false)
	}
	equal(t, "gaps", len(s.gaps), maxGaps)
	equal(t, "the restart is kept", s.gaps[0].restart, true)
	equal(t, "gaps after a week", len(s.AfterGap(weekMicros, 2*weekMicros, false).gaps), 1)
	equal(t, "gaps under older rules", len(applyAt(t, gpuPool(t, RulesExpiredClaims), 1, claimGPUs(10, "ann", 1)).AfterGap(1, 2, true).gaps), 0)
}
