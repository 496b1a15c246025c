package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestQuorumWithUnreadyMembers(t *testing.T) {
	kinds := map[string]wire.Member{
		"ok":       {Role: "voter", Healthy: true},
		"down":     {Role: "voter"},
		"unready":  {Role: "voter", Healthy: true, Unready: "not ready"},
		"stalled":  {Role: "voter", Healthy: true, Unready: "stalled", Stalled: true},
		"nonvoter": {Role: "nonvoter", Healthy: true, Unready: "stalled", Stalled: true},
	}
	for _, c := range []struct{ members, verdict, found string }{
		{"ok ok stalled", wire.FindingWarn, "n3 cannot serve: the cluster tolerates no further failure"},
		{"ok unready unready", wire.FindingWarn, "n2, n3 cannot serve"},
		{"ok down stalled", wire.FindingFail, "writes are blocked"},
		{"ok ok ok ok stalled", wire.FindingWarn, "n5 cannot serve: 1 may fail"},
		{"ok ok ok nonvoter", wire.FindingOK, "1 may fail"},
	} {
		var members []wire.Member
		for i, kind := range strings.Fields(c.members) {
			m := kinds[kind]
			m.ID = fmt.Sprint("n", i+1)
			members = append(members, m)
		}
		var f Findings
		checkQuorum(members, &f)
		if got := f[0]; got.Verdict != c.verdict || !strings.Contains(got.Found, c.found) || strings.Contains(got.Fix, "backup.md") {
			t.Errorf("%s: got %+v, want %s with %q, and no advice to recover", c.members, got, c.verdict, c.found)
		}
		last := members[len(members)-1]
		f = nil
		Member(last, 1, &f)
		if len(f) != 1 || f[0].Verdict != wire.FindingWarn || f[0].Found != last.Unready {
			t.Errorf("%s: the last member has the findings %+v, want only the warning %q", c.members, f, last.Unready)
		}
	}
}

// Starting the voter that is down is the quickest way to unblock writes.
func TestQuorumAdviceNamesMissingVoterBesideStalledOne(t *testing.T) {
	var f Findings
	checkQuorum([]wire.Member{
		{ID: "n1", Role: "voter", Healthy: true},
		{ID: "n2", Role: "voter"},
		{ID: "n3", Role: "voter", Healthy: true, Unready: "stalled", Stalled: true},
	}, &f)
	if len(f) != 1 || !strings.HasPrefix(f[0].Fix, "bring back n2;") {
		t.Errorf("got %+v, want the advice to bring back n2", f)
	}
}

// A member that is far behind is usually unready too. The finding about its lag has the advice that helps.
func TestUnreadyMemberReportsItsLag(t *testing.T) {
	var f Findings
	Member(wire.Member{ID: "n2", Role: "voter", Healthy: true, Applied: 5, Unready: "not ready"}, 12_005, &f)
	var got []string
	for _, finding := range f {
		got = append(got, finding.Verdict+" "+finding.Check+": "+finding.Found)
	}
	want := []string{"warn member: not ready", "warn lag: 12000 entries behind"}
	if !slices.Equal(got, want) {
		t.Errorf("got the findings %q, want %q", got, want)
	}
}

func TestLowMemory(t *testing.T) {
	var f Findings
	RecentEvents("n1", wire.Cluster{LowMemory: &wire.LowMemory{LiveBytes: 75 << 20, LimitBytes: 100 << 20}}, &f)
	if len(f) != 1 || f[0].Verdict != wire.FindingWarn || !strings.Contains(f[0].Found, "75 of 100 MiB") {
		t.Errorf("got %+v, want one warning about 75 of 100 MiB", f)
	}
}
