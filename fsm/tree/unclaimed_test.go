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
	s = mustApply(t, s, Resume{testUUID(resumed)}, Resume{testUUID(neighbor)}, SetPulses{[]PulseOf{pulse(1, 60, 0)}})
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
