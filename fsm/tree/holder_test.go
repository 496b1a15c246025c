package tree

import "testing"

func leasedJob() []Op { return []Op{claimOp(absent, alloc("numa1", "VCPU", 1)), lease(absent, 30)} }

func asHolder(holder uint64, ops ...Op) Txn {
	return Txn{Preconditions: []Precondition{{Kind: ConsumerHolder, Consumer: job, Value: holder}}, Ops: ops}
}

func expire(t *testing.T, s *State) *State {
	t.Helper()
	hold, _ := s.HoldOf(job)
	return mustApply(t, s, EndHolds{[]EndedHold{{job, hold.Revision}}})
}

func TestHolderLastsUntilRelease(t *testing.T) {
	equal(t, "the holder before RulesHolders", mustApply(t, sample(t).WithRules(RulesExpiredClaims), leasedJob()...).HolderOf(job), 0)
	s := mustApply(t, sample(t).WithRules(RulesHolders), leasedJob()...)
	holder := s.Revision()
	restored, err := s.Renumbered(s.Revision()+100, func(_ string, g Generation) uint64 { return g.Generation })
	if err != nil {
		t.Fatal(err)
	}
	for name, next := range map[string]*State{
		"a restore":           restored,
		"the claim":           s,
		"a rewrite":           mustApply(t, s, claimOp(absent, alloc("numa1", "VCPU", 2))),
		"a new lease":         mustApply(t, s, lease(absent, 60)),
		"the loss of its end": mustApply(t, s, SetHold{Consumer: job}),
		"an expiry":           expire(t, s),
		"a resumption":        mustApply(t, expire(t, s), Resume{job}),
	} {
		equal(t, "the holder after "+name, next.HolderOf(job), holder)
		equal(t, "holders after "+name+" and a release", mustApply(t, next, Release{[]UUID{job}}).NumHolders(), 0)
	}
	successor := mustApply(t, expire(t, s), leasedJob()...)
	equal(t, "the holder of a successor", successor.HolderOf(job), successor.Revision())
}

func TestConsumerHolder(t *testing.T) {
	first := mustApply(t, sample(t).WithRules(RulesHolders), leasedJob()...)
	holder, release := first.HolderOf(job), Release{[]UUID{job}}
	released := mustApply(t, first, release)
	successor := mustApply(t, released, leasedJob()...)
	for _, c := range []struct {
		name string
		s    *State
		op   Op
		want Code
	}{
		{"release its own", first, release, 0},
		{"resume its own", expire(t, first), Resume{job}, 0},
		{"release again", released, release, CodeConsumerNotFound},
		{"release a successor's", successor, release, CodeConflict},
		{"extend a successor's", successor, lease(absent, 60), CodeConflict},
		{"resume a successor's", expire(t, successor), Resume{job}, CodeConflict},
		{"release a successor's without an end", mustApply(t, released, leasedJob()[0]), release, CodeConflict},
	} {
		var got Code
		if _, e := applyAfter(t, c.s, 0, asHolder(holder, c.op)); e != nil {
			got = e.Code
		}
		equal(t, c.name, got, c.want)
	}
	equal(t, "the holder 0 for a claim without a holder", codeOf(mustApply(t, released, leasedJob()[0]), asHolder(0, release)), CodeConflict)
	again, e := applyAfter(t, released, 0, asHolder(holder, leasedJob()...))
	if e != nil || again.HolderOf(job) != holder {
		t.Errorf("a claim that its holder makes again: got the error %v, or another holder than %d", e, holder)
	}
}

func TestHandOverSucceedsOnce(t *testing.T) {
	live := mustApply(t, sample(t).WithRules(RulesHolders), leasedJob()...)
	from := live.HolderOf(job)
	for _, s := range []*State{live, expire(t, live)} {
		s = mustApply(t, s, HandOver{job, from, 100})
		equal(t, "the holder after a repetition", mustApply(t, s, HandOver{job, from, 100}).HolderOf(job), 100)
		equal(t, "a rival", mustReject(t, s, HandOver{job, from, 101}).Code, CodeConflict)
		equal(t, "after a release", mustReject(t, mustApply(t, s, Release{[]UUID{job}}), HandOver{job, 100, 101}).Code, CodeConsumerNotFound)
	}
	equal(t, "a claim without a holder", mustReject(t, live, HandOver{testUUID(guest), 0, 100}).Code, CodeInvalid)
}
