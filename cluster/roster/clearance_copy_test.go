package roster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Node a starts from a copy of its directory, and the others have no leader.
func TestClearanceOfCopy(t *testing.T) {
	for _, c := range []struct {
		name                                  string
		voters, nonVoters, copied, down, join string
		want                                  outcome
	}{
		{name: "the others are a majority", voters: "abc", want: awaitsLeader},
		{name: "the others are half", voters: "ab", want: cleared},
		{name: "a majority is copied", voters: "abc", copied: "b", want: cleared},
		{name: "a minority is copied", voters: "abcde", copied: "b", want: awaitsLeader},
		{name: "a voter is down", voters: "abc", copied: "b", down: "c", want: awaitsAllVoters},
		{name: "a non-voter is down", voters: "ab", nonVoters: "c", down: "c", want: cleared},
		{name: "no join address responds", voters: "ab", join: "x", want: awaitsAllVoters},
		{name: "few join addresses are silent", voters: "ab", join: "abx", want: cleared},
		{name: "most join addresses are silent", voters: "ab", join: "bxy", want: awaitsAllVoters},
		{name: "a sole voter", voters: "a", nonVoters: "b", join: "a", want: cleared},
		{name: "a sole voter misses a non-voter", voters: "a", nonVoters: "b", down: "b", want: awaitsAllVoters},
		{name: "a sole voter misses a join address", voters: "a", nonVoters: "b", join: "bx", want: awaitsAllVoters},
	} {
		t.Run(c.name, func(t *testing.T) {
			onSite(t, members(c.voters, c.nonVoters), func(_ *testing.T, s site, a *testNode) {
				a.join = strings.Split(c.join, "")
				s.each("a"+c.copied, (*testNode).restartAsCopy)
				s.each(c.down, (*testNode).disconnect)
				time.Sleep(soleCopyDelay)
				a.request(c.want)
			})
		})
	}
}

func TestCopyIsRebuiltOnlyIfDispensable(t *testing.T) {
	onSite(t, members("abc", ""), func(_ *testing.T, s site, a *testNode) {
		a.restartAsCopy()
		a.request(awaitsLeader)
		a.restart() // it is still a copy
		a.request(awaitsLeader)
		s["c"].othersHaveMajority = true
		a.request(outdated)
	})
}

func TestCopyWithOldConfigurationIsNotCleared(t *testing.T) {
	onSite(t, members("ab", ""), func(_ *testing.T, s site, a *testNode) {
		s.reconfigure("b", members("ab", "c"))
		a.restartAsCopy()
		a.request(awaitsLeader)
	})
}

func TestCopyOfSoleVoterWaitsForReports(t *testing.T) {
	onSite(t, members("a", ""), func(_ *testing.T, _ site, a *testNode) {
		a.restartAsCopy()
		a.request(undecided)
		time.Sleep(soleCopyDelay)
		a.request(cleared)
		a.restart() // it is the original now
		a.request(cleared)
	})
}

func TestTrustedCopyIsCleared(t *testing.T) {
	onSite(t, members("abc", ""), func(_ *testing.T, _ site, a *testNode) {
		a.roster.clearance.record.Trusted = true
		a.restartAsCopy()
		a.request(cleared)
	})
}

func TestOlderCopyIsOutdated(t *testing.T) {
	onSite(t, members("ab", ""), func(t *testing.T, _ site, a *testNode) {
		a.roster.ReportState(t.Context())
		a.lastIndex--
		a.restartAsCopy()
		a.request(outdated)
	})
}

// A record of the copy would make the original look rolled back.
func TestWaitingCopyIsNotRecorded(t *testing.T) {
	onSite(t, members("abc", ""), func(t *testing.T, _ site, a *testNode) {
		original := a.roster
		a.restartAsCopy()
		a.request(awaitsLeader)
		a.roster.ReportState(t.Context())
		if err := original.reportProgress(); err != nil {
			t.Errorf("the report of the original: got %v, want nil", err)
		}
	})
}

func TestClearedCopyIsRecordedAtOnce(t *testing.T) {
	onSite(t, members("ab", ""), func(t *testing.T, s site, a *testNode) {
		a.restartAsCopy()
		go a.roster.RunClearance()
		synctest.Wait()
		if got, _ := s["b"].roster.clearance.peers.Of(a.id); got.Nonce != a.roster.Start() {
			t.Errorf("got the record %+v, want one of start %s", got, a.roster.Start())
		}
	})
}

// The last node of a site that has moved must still learn that the others are copies too.
func TestCopyIsSuspectUntilAllAreCleared(t *testing.T) {
	onSite(t, members("abc", ""), func(t *testing.T, s site, a *testNode) {
		report := func(n *testNode) { must(t, n.roster.reportProgress()) }
		s.each("abc", (*testNode).restartAsCopy)
		s.each("bc", func(n *testNode) { n.request(cleared) })
		s.each("bc", report)
		a.request(cleared)
		s.each("bc", report)
		a.restartAsCopy()
		a.request(awaitsLeader)
	})
}

func TestCopyNeverTakesOverFromItsOriginal(t *testing.T) {
	onSite(t, members("ab", ""), func(t *testing.T, s site, a *testNode) {
		a.roster.ReportState(t.Context())
		second := s.add(t, a.id, "x", a.servers)
		second.restartAsCopy()
		second.request(duplicate)
		a.disconnect()
		second.request(duplicate)
	})
}

// The clone of a whole disk has the same file identities.
func TestCloneFindsItsOriginalAtJoinAddress(t *testing.T) {
	onSite(t, members("a", ""), func(t *testing.T, s site, a *testNode) {
		clone := s.add(t, a.id, "x", a.servers)
		clone.join = []string{"a"}
		clone.restart()
		clone.request(duplicate)
		a.disconnect()
		clone.request(cleared)
	})
}

func TestMovedServerIsNoDuplicate(t *testing.T) {
	onSite(t, members("ab", ""), func(t *testing.T, s site, a *testNode) {
		a.roster.ReportState(t.Context())
		a.addr, s["x"] = "x", a // it still responds at its old address too
		a.restart()
		a.request(cleared)
	})
}
