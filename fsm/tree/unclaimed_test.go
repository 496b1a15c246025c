package tree

import (
	"slices"
	"testing"
)

// A drain of the host releases the claim that a reported process gets, so a wrong match would end another job.
func TestReportedProcessGetsItsOwnClaim(t *testing.T) {
	const older, newer, withoutPID, latestWithoutPID, firstWithoutPID, resumed, neighbor = 110, 111, 112, 113, 114, 115, 116
	numa0, numa1, nic := []UUID{testUUID(2)}, []UUID{testUUID(3)}, []UUID{testUUID(4)}
	s := sample(t).WithRules(RulesNewest)
	for i, c := range []struct {
		consumer int
		on       AllocationOf
		details  Details
	}{
		{firstWithoutPID, alloc("nic", "SRIOV_NET_VF", 1), Details{}}, {older, alloc("numa1", "VCPU", 1), Details{Login: "eva", PID: 7}},
		{newer, alloc("numa1", "VCPU", 1), Details{Login: "bob", PID: 8}}, {withoutPID, alloc("nic", "SRIOV_NET_VF", 1), Details{}},
		{resumed, alloc("numa0", "VCPU", 1), Details{PID: 9}}, {neighbor, alloc("numa0", "VCPU", 1), Details{PID: 10}},
		{latestWithoutPID, alloc("nic", "SRIOV_NET_VF", 1), Details{}},
	} {
		consumer := testUUID(c.consumer)
		s = applyAt(t, s, now+Time(i), claimOp(c.consumer, c.on), lease(c.consumer, 30), SetDetails{Consumer: consumer, Details: c.details},
			EndHolds{[]EndedHold{{consumer, s.Revision() + 1}}})
	}
	s = mustApply(t, s, Resume{testUUID(resumed)}, Resume{testUUID(neighbor)}, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, 0)}})
	for name, c := range map[string]struct {
		use  UnclaimedUse
		want []int // the consumers of the listed processes
	}{
		"by its process ID":                {UnclaimedUse{Job: true, PID: 7, Providers: numa1}, []int{older}},
		"by its process ID alone":          {UnclaimedUse{Job: true, PID: 8}, []int{newer}},
		"that ID on another device":        {UnclaimedUse{Job: true, PID: 7, Providers: numa0}, []int{0}},
		"another process on the device":    {UnclaimedUse{Job: true, PID: 99, Providers: numa1}, []int{0}},
		"the latest claim of its device":   {UnclaimedUse{Job: true, PID: 99, Providers: nic}, []int{latestWithoutPID}},
		"a job that names its claim":       {UnclaimedUse{Job: true, PID: 7, Consumer: testUUID(newer)}, []int{newer}},
		"a process that is no job":         {UnclaimedUse{PID: 7, Providers: numa1}, []int{0}},
		"a job that has resumed its claim": {UnclaimedUse{Job: true, PID: 9, Providers: numa0}, nil},
		"the second such job":              {UnclaimedUse{Job: true, PID: 10, Providers: numa0}, nil},
	} {
		next := applyAt(t, s, now+10*second, SetUnclaimed{ByName("host"), []UnclaimedUse{{Job: true, Consumer: testUUID(guest)}, c.use}})
		var got []int
		for _, uses := range next.Unclaimed() {
			for _, u := range uses {
				got = append(got, int(u.Consumer[15]))
			}
		}
		equal(t, name, got, c.want)
		for r := range next.ExpiredClaims() {
			runs := slices.Contains(c.want, int(r.Consumer[15]))
			before, _ := s.ExpiredClaim(r.Consumer)
			equal(t, name+": "+r.Consumer.String()+" may run before and after the report", []bool{s.MayRun(before), next.MayRun(&r)}, []bool{true, runs})
			equal(t, name+": "+r.Consumer.String()+" can be resumed after a week", next.Resumable(&r, now+2*maxExpiredAge), runs)
		}
	}
}

func TestBestMatch(t *testing.T) {
	device, host := testUUID(4), testUUID(1)
	use := UnclaimedUse{Job: true, PID: 7, User: "eva", Providers: []UUID{testUUID(3), device}}
	// Record 2 has expired later than record 1.
	for name, c := range map[string]struct {
		first, second ExpiredClaim
		want          int
	}{
		"the process before a running job": {ExpiredClaim{Details: Details{PID: 7}}, ExpiredClaim{RunsOn: host}, 1},
		"a running job before a later one": {ExpiredClaim{RunsOn: host, Details: Details{PID: 8, Login: "eva"}}, ExpiredClaim{}, 1},
		"the later of two":                 {ExpiredClaim{}, ExpiredClaim{}, 2},
		"a job that is absent":             {ExpiredClaim{}, ExpiredClaim{Absent: true}, 1},
		"another person's running job":     {ExpiredClaim{}, ExpiredClaim{RunsOn: host, Details: Details{PID: 8, Login: "bob"}}, 1},
	} {
		records := []*ExpiredClaim{&c.first, &c.second}
		for i, r := range records {
			r.Consumer, r.Expired = testUUID(i+1), Time(i+1)
			r.Allocations = []AllocationOf{{Provider: ByUUID(host)}, {Provider: ByUUID(device)}}
		}
		for range 2 {
			equal(t, name, use.bestMatch(records, RulesNewest), testUUID(c.want))
			slices.Reverse(records)
		}
	}
}

func TestEveryChangeOfAReportIsNews(t *testing.T) {
	report := func(u UnclaimedUse) SetUnclaimed { return SetUnclaimed{ByName("host"), []UnclaimedUse{{PID: 1}, u}} }
	s := mustApply(t, sample(t).WithRules(RulesNewest), report(UnclaimedUse{PID: 7}))
	for name, u := range map[string]UnclaimedUse{
		"kind": {PID: 7, Job: true}, "consumer": {PID: 7, Consumer: job}, "process": {PID: 8}, "user": {PID: 7, User: "eva"},
		"command": {PID: 7, Command: "python"}, "device": {PID: 7, Providers: []UUID{testUUID(4)}},
	} {
		equal(t, "another "+name+" is news", report(u).IsNews(s, now), true)
	}
	equal(t, "an invalid command", mustReject(t, s, report(UnclaimedUse{Command: "\x00"})).Code, CodeInvalid)
	equal(t, "too many processes", mustReject(t, s, SetUnclaimed{ByName("host"), make([]UnclaimedUse, MaxUnclaimedUses+1)}).Code, CodeInvalid)
}

func TestJobOnSilentHostRunsUntilTheLastHeartbeat(t *testing.T) {
	const heard, later = now + 20*second, now + 100*second
	s := mustApply(t, expiredJob(t).WithRules(RulesNewest), SetUnclaimed{ByName("host"), []UnclaimedUse{{Job: true, Consumer: job}}})
	r, _ := s.ExpiredClaim(job)
	equal(t, "with heartbeats", s.RunsUntil(r, later), later)
	s = applyAt(t, s, later, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, heard)}})
	equal(t, "without heartbeats", s.RunsUntil(r, later), heard)
	b := s.Batch()
	if _, err := b.ShiftTimes(later-second, Shift{By: -second, Since: now + 10*second}); err != nil {
		t.Fatal(err)
	}
	equal(t, "after a correction of the time", b.State().RunsUntil(r, later), heard-second)
}

func TestExpiredClaimsOnSeveralHosts(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesNewest), SetHeartbeats{[]HeartbeatOf{heartbeat(5, 60, 0)}})
	cpu, disk := alloc("numa1", "VCPU", 1), alloc("storage", "DISK_GB", 10)
	for i, claim := range []Claim{claimOp(110, cpu, disk), claimOp(112, cpu), claimOp(111, cpu)} {
		id := claim.Consumers[0].Consumer
		s = applyAt(t, s, now+Time(i), claim, SetHold{Consumer: id, Lease: 30}, EndHolds{[]EndedHold{{id, s.Revision() + 1}}})
		r, _ := s.ExpiredClaim(id)
		equal(t, id.String()+" may run", s.MayRun(r), i == 0) // only the storage has an agent
	}
	equal(t, "the latest expiry on the host", s.LatestExpiryOn(mustFind(t, s, "host")), now+2)
	equal(t, "the latest expiry on the storage", s.LatestExpiryOn(mustFind(t, s, "storage")), now)
}
