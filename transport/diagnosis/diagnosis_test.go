package diagnosis

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/wire"
)

func TestLag(t *testing.T) {
	for _, c := range []struct {
		applied uint64
		want    string
	}{{maxLag, wire.FindingOK}, {0, wire.FindingWarn}} {
		var f Findings
		Member(wire.Member{ID: "n2", Healthy: true, Applied: c.applied}, maxLag+1, &f)
		if f[0].Verdict != c.want {
			t.Errorf("applied %d: %+v", c.applied, f[0])
		}
	}
}

// Each recent event is reported either as fine or with advice.
func TestRecentEvents(t *testing.T) {
	at := time.Date(2026, 5, 1, 3, 0, 0, 0, time.UTC)
	quiet := []wire.Happening{{Kind: "start", What: "started", Count: 1, Last: at}, {Kind: "election", What: "a leader was elected", Count: 2, Last: at}}
	for _, c := range []struct {
		name   string
		status wire.Cluster
		want   map[string]string
	}{
		{"an older version", wire.Cluster{}, map[string]string{}},
		{"a quiet day", wire.Cluster{Lately: quiet}, map[string]string{"lately": wire.FindingOK}},
		{"a resignation", wire.Cluster{Lately: append(quiet, wire.Happening{Kind: "resignation", What: "it resigned", Count: 1, Last: at})}, map[string]string{"lately": wire.FindingWarn}},
		{"a slow disk", wire.Cluster{SlowFlushMillis: 120}, map[string]string{"elections": wire.FindingWarn}},
		{"many elections", wire.Cluster{Lately: []wire.Happening{{Kind: "election", Count: maxElectionsPerDay + 1}}}, map[string]string{"lately": wire.FindingWarn}},
		{"a failure", wire.Cluster{Lately: append(quiet, wire.Happening{Kind: "failure", What: "the disk is full", Count: 3, Last: at})}, map[string]string{"lately": wire.FindingWarn}},
		{"damage", wire.Cluster{SetAside: []string{"damaged-20260501T030000Z-1"}}, map[string]string{"damage": wire.FindingWarn}},
		{"an old copy was put back", wire.Cluster{SetAside: []string{"damaged-20260501T030000Z-1"}, Lately: []wire.Happening{{
			Kind: "damage", What: "set aside, to be filled by the others: /data may not be used: it is an older copy of itself", Last: at,
		}}}, map[string]string{"damage": wire.FindingWarn, "lately": wire.FindingWarn}},
		{"two clusters", wire.Cluster{ClusterID: "a", OtherClusters: []wire.OtherCluster{{ClusterID: "b", Peer: "10.0.0.1:8779"}}}, map[string]string{"clusters": wire.FindingFail}},
	} {
		var f Findings
		RecentEvents("n1", c.status, &f)
		worst := map[string]string{}
		for _, one := range f {
			if worst[one.Check] == "" || one.Verdict != wire.FindingOK {
				worst[one.Check] = one.Verdict
			}
			if blames := strings.Contains(one.Fix, "SMART") || strings.Contains(one.Fix, "smartctl"); blames && strings.Contains(c.name, "old copy") {
				t.Errorf("the disk is blamed: %+v", one)
			}
			if one.Verdict != wire.FindingOK && one.Fix == "" {
				t.Errorf("%s: nothing to do about %+v", c.name, one)
			}
		}
		if !maps.Equal(worst, c.want) {
			t.Errorf("%s: %v, want %v", c.name, worst, c.want)
		}
	}
}

// Every problem comes with advice, and serious ones are reported as failures.
func TestOf(t *testing.T) {
	member := func(id string, healthy bool) wire.Member {
		return wire.Member{ID: id, Role: "voter", Healthy: healthy, Applied: 7, Version: "1.0.0", Peer: id + ":8779", Error: map[bool]string{false: "refused"}[healthy]}
	}
	for _, c := range []struct {
		name   string
		status wire.Cluster
		failed []string
	}{
		{"well", wire.Cluster{LeaderID: "n1", Commit: 7, Members: []wire.Member{member("n1", true), member("n2", true), member("n3", true)}}, nil},
		{"one is down", wire.Cluster{LeaderID: "n1", Commit: 7, Members: []wire.Member{member("n1", true), member("n2", true), member("n3", false)}}, []string{"member n3"}},
		{"no majority", wire.Cluster{Commit: 7, Members: []wire.Member{member("n1", true), member("n2", false), member("n3", false)}},
			[]string{"leader ", "quorum ", "member n2", "member n3"}},
	} {
		var failed []string
		for _, f := range Of(c.status, time.Now()) {
			if f.Verdict != wire.FindingOK && f.Fix == "" {
				t.Errorf("%s: nothing to do about %+v", c.name, f)
			}
			if f.Verdict == wire.FindingFail {
				failed = append(failed, f.Check+" "+f.About)
			}
		}
		if !slices.Equal(failed, c.failed) {
			t.Errorf("%s: %q fail, want %q", c.name, failed, c.failed)
		}
	}
}

// A voter that waits for clearance does not count towards the majority.
func TestQuorumWithWaitingVoters(t *testing.T) {
	for waiting, want := range []string{wire.FindingOK, wire.FindingWarn, wire.FindingFail} {
		members := slices.Repeat([]wire.Member{{ID: "n1", Role: "voter", Healthy: true}}, 3)
		for i := range waiting {
			members[i].ID, members[i].Trouble = "n2", "it does not vote yet: its directory was copied"
			members[i].TroubleCode = string(fault.Duplicate)
		}
		var f Findings
		if checkQuorum(members, &f); f[0].Verdict != want || strings.Contains(f[0].Fix, "n2") != (waiting > 0) {
			t.Errorf("%d of 3 voters wait: got %+v, want %s, and advice that names them", waiting, f, want)
		}
	}
}

// A replaced member is no failure, and the finding says when it will be removed. A member without a
// successor still is one.
func TestDemotedMembers(t *testing.T) {
	for _, c := range []struct {
		replaced       *wire.Replacement
		verdict, found string
	}{
		{&wire.Replacement{By: "n4", RemovalInSeconds: 85800}, wire.FindingWarn, "replaced by n4, and will be removed in about 24 hours"},
		{&wire.Replacement{RemovalInSeconds: 600}, wire.FindingWarn, "replaced, and will be removed in about 10 minutes"},
		{nil, wire.FindingFail, "is not removed automatically"},
	} {
		var f Findings
		Member(wire.Member{ID: "n3", Role: "nonvoter", Demoted: true, Replaced: c.replaced}, 0, &f)
		if len(f) != 1 {
			t.Fatalf("got findings %+v, want one", f)
		}
		if f[0].Verdict != c.verdict || !strings.Contains(f[0].Found, c.found) {
			t.Errorf("got verdict %s with %q, want %s with %q", f[0].Verdict, f[0].Found, c.verdict, c.found)
		}
		if want := "treenode cluster remove n3"; !strings.Contains(f[0].Fix, want) {
			t.Errorf("got the fix %q, want one with %q", f[0].Fix, want)
		}
	}
	var f Findings
	if Member(wire.Member{ID: "n3", Role: "nonvoter", Healthy: true, Demoted: true}, 0, &f); f[0].Verdict != wire.FindingWarn {
		t.Errorf("a member that is back without a vote: got %+v, want a warning", f)
	}
}
