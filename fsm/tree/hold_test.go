package tree

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var holdRefusals = []refusal{
	{"of nobody", []Op{lease(0, 30)}, CodeInvalid, "consumer", 0},
	{"of one without a claim", []Op{lease(absent, 30)}, CodeConsumerNotFound, "consumer", 0},
	{"of a claim without an end", []Op{lease(guest, 30)}, CodeClaimWithoutEnd, "consumer", 0},
	{"of one that is claimed again", []Op{take(guest, of("numa1", "VCPU", 1)), lasts(guest, 30)}, CodeClaimWithoutEnd, "consumer", 1},
	{"of one that is released and claimed again", []Op{Release{[]UUID{num(guest)}}, take(guest, of("numa1", "VCPU", 1)), lasts(guest, 30)}, CodeClaimWithoutEnd, "consumer", 2},
	{"two ends", []Op{SetHold{num(guest), second, 30}}, CodeInvalid, "lease_seconds", 0},
	{"a short lease", []Op{lease(guest, 4)}, CodeInvalid, "lease_seconds", 0},
	{"a long lease", []Op{lease(guest, 601)}, CodeInvalid, "lease_seconds", 0},
	{"a short time", []Op{SetHold{num(guest), second - 1, 0}}, CodeInvalid, "for_seconds", 0},
	{"a long time", []Op{SetHold{num(guest), holdMax + 1, 0}}, CodeInvalid, "for_seconds", 0},
	{"a time that is over", []Op{lasts(guest, -1)}, CodeInvalid, "for_seconds", 0},
}

func holdOf(t *testing.T, s *State, consumer int) Hold {
	t.Helper()
	c, ok := s.FindConsumer(num(consumer))
	if !ok {
		t.Fatalf("consumer %d has no claim", consumer)
	}
	h, _ := c.Hold()
	return h
}

func TestHold(t *testing.T) {
	s := grow(t, sample(t), take(absent, of("numa1", "VCPU", 2)), lease(absent, 30))
	equal(t, "leased", holdOf(t, s, absent), Hold{Lease: 30, Fence: 2, Revision: 2})
	equal(t, "without an end", holdOf(t, s, guest), Hold{})
	generation := provide(t, s, "numa1").Generation()
	s = grow(t, s, lasts(absent, 60))
	equal(t, "timed", holdOf(t, s, absent), Hold{Until: now + 60*second, Fence: 2, Revision: 3})
	s = grow(t, s, take(absent, of("numa1", "VCPU", 3)))
	equal(t, "claimed again", holdOf(t, s, absent), Hold{Until: now + 60*second, Fence: 4, Revision: 4})
	equal(t, "generations gained", provide(t, s, "numa1").Generation()-generation, 1)

	without := grow(t, s, lease(absent, 0))
	equal(t, "holds without an end", without.NumHolds(), 0)
	if e := refused(t, without, lease(absent, 30)); e.Code != CodeClaimWithoutEnd {
		t.Errorf("what lost its end gets one again: %s", describe(e))
	}
	equal(t, "nothing to remove", grow(t, without, lease(guest, 0)).NumHolds(), 0)
	released := grow(t, s, Release{[]UUID{num(absent)}})
	equal(t, "holds after a release", released.NumHolds(), 0)
	again := grow(t, released, take(absent, of("numa1", "VCPU", 2)))
	equal(t, "holds of a later claim", again.NumHolds(), 0)
}

func TestEndHolds(t *testing.T) {
	s := grow(t, sample(t), take(absent, of("numa1", "VCPU", 2)), take(198, of("numa1", "VCPU", 2)), lease(absent, 30), lasts(198, 60))
	end := func(at Time, s *State, holds ...EndedHold) *State {
		t.Helper()
		next, _, err := s.Apply(at, Txn{Ops: []Op{EndHolds{holds}}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := next.Check(); err != nil {
			t.Fatal(err)
		}
		return next
	}
	const over = now + 60*second
	leased, timed := EndedHold{num(absent), 2}, EndedHold{num(198), 2}
	for name, c := range map[string]struct {
		s     *State
		at    Time
		ends  []EndedHold
		holds int
	}{
		"none":                  {s, over, nil, 2},
		"one that is silent":    {s, now, []EndedHold{leased}, 1},
		"one twice":             {s, now, []EndedHold{leased, leased}, 1},
		"another revision":      {s, now, []EndedHold{{num(absent), 1}}, 2},
		"before its time":       {s, over - 1, []EndedHold{timed}, 2},
		"at its time":           {s, over, []EndedHold{timed}, 1},
		"both":                  {s, over, []EndedHold{timed, leased}, 0},
		"a claim without end":   {s, over, []EndedHold{{num(guest), 1}}, 2},
		"one that is not there": {s, over, []EndedHold{{num(77), 1}}, 2},
		"one that has a new end": {grow(t, s, lease(absent, 30), lease(198, 30)),
			over, []EndedHold{leased, timed}, 2},
		"one that was claimed again": {grow(t, s, take(absent, of("numa1", "VCPU", 1))), over, []EndedHold{leased}, 2},
	} {
		next := end(c.at, c.s, c.ends...)
		equal(t, name, next.NumHolds(), c.holds)
		equal(t, name+": consumers", next.NumConsumers(), c.holds+2)
		gained(t, c.s, next, []string{"numa1"}, 0)
	}
	equal(t, "told", told(t, s, EndHolds{[]EndedHold{leased}}), []string{
		`consumer ` + num(absent).String() + ` lease_seconds: "30" -> ""`,
		`consumer ` + num(absent).String() + ` project: "project" -> ""`, `consumer ` + num(absent).String() + ` user: "user" -> ""`,
		`allocation numa1 ` + num(absent).String() + ` VCPU : "2" -> ""`,
	})
}

func TestHoldsInOrder(t *testing.T) {
	s := sample(t)
	for _, n := range []int{300, 150, 250} {
		s = grow(t, s, take(n, of("numa1", "VCPU", 1)), lease(n, 30))
	}
	var all []UUID
	for consumer := range s.Holds(num(150)) {
		all = append(all, consumer)
	}
	if !slices.Equal(all, []UUID{num(250), num(300)}) {
		t.Errorf("after the first come %v", all)
	}
	for range s.HoldRecords() {
		break
	}
}

// The calendar here is that of the standard library.
func TestTimesInWords(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 1))
	times := []int64{0, 68_169_600, 951_782_400, 951_868_800, 4_107_542_400, 253_402_300_799}
	for range 10_000 {
		times = append(times, r.Int64N(253_402_300_799))
	}
	for _, s := range times {
		if have, want := Time(s*second+5).rfc3339(), time.Unix(s, 0).UTC().Format(time.RFC3339); have != want {
			t.Fatalf("%s, want %s", have, want)
		}
	}
}

// From the fourth rules on, a hold may have both a lease and a time. Its lease ends it.
func TestHoldWithLeaseAndTime(t *testing.T) {
	ops := []Op{take(absent, of("numa1", "VCPU", 2)), SetHold{num(absent), 60 * second, 30}}
	equal(t, "code by the third rules", refused(t, sample(t).WithRules(RulesThird), ops...).Code, CodeInvalid)
	s := grow(t, sample(t).WithRules(RulesFourth), ops...)
	equal(t, "hold", holdOf(t, s, absent), Hold{Until: now + 60*second, Lease: 30, Fence: 2, Revision: 2})
	equal(t, "holds after the lease", grow(t, s, EndHolds{[]EndedHold{{num(absent), 2}}}).NumHolds(), 0)
}
