package tree

import "testing"

func heartbeat(provider int, every uint32, since Time) HeartbeatOf {
	return HeartbeatOf{testUUID(provider), Heartbeat{every, since}}
}

// A host with missed heartbeats is out of service until the next heartbeat, regardless of cordons.
func TestMissedHeartbeats(t *testing.T) {
	s := mustApply(t, sample(t), SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, 0), heartbeat(5, 10, 0), heartbeat(77, 10, 5)}})
	equal(t, "hosts with an agent", s.NumHeartbeats(), 2)
	if !s.Service().AllInService() {
		t.Error("something is out of service")
	}
	generation := mustFind(t, s, "host").Generation()
	silent := mustApply(t, s, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, now-5)}})
	equal(t, "told", changeStrings(t, s, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, now-5)}}), []string{`silence host since: "" -> "1970-01-01T00:00:00Z"`})
	equal(t, "generation", mustFind(t, silent, "host").Generation(), generation)
	for _, s := range []*State{silent, mustApply(t, silent, UncordonProvider{ByName("host")})} {
		for name, out := range map[string]bool{"host": true, "nic": true, "storage": false} {
			why, is := s.Service().Outage(mustFind(t, s, name))
			equal(t, name+" is out of service", is, out)
			if is {
				equal(t, name+": silent provider", why.Provider.Name(), "host")
				equal(t, name+": silent since", why.SilentSince, now-5)
				equal(t, name+": cordoned", why.Cordon != nil, false)
			}
		}
		ended := 0
		for p := range s.Service().ProvidersOut(0) {
			equal(t, "taken out of service", p.Name(), "host")
			ended++
		}
		equal(t, "taken out of service", ended, 1)
	}
	cordoned := mustApply(t, silent, CordonProvider{Provider: ByName("host"), Reason: "fan"}, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, 0)}})
	if why, _ := cordoned.Service().Outage(mustFind(t, cordoned, "host")); why.Cordon == nil || why.SilentSince != 0 {
		t.Errorf("heard again, but cordoned: %+v", why)
	}
	equal(t, "after the agent has ended", mustApply(t, silent, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 0, now)}}).silent.len(), 0)
	gone := mustApply(t, silent, Release{[]UUID{testUUID(guest), testUUID(tunnel)}}, RemoveProvider{ByName("host"), true})
	equal(t, "silent after its removal", gone.silent.len()+gone.NumHeartbeats(), 1)
}

func TestInvalidHeartbeatIsSkippedAlone(t *testing.T) {
	s := mustApply(t, sample(t), SetHeartbeats{[]HeartbeatOf{
		heartbeat(77, 10, 0), heartbeat(1, maxHeartbeatInterval+1, 0), heartbeat(2, 10, -1), heartbeat(3, maxHeartbeatInterval, 0), heartbeat(4, 10, 5),
	}})
	var got []string
	for p := range s.Heartbeats() {
		got = append(got, p.Name())
	}
	equal(t, "the hosts with an agent", got, []string{"numa1", "nic"})
}
