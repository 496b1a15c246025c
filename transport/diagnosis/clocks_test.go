package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// The wrong clock is identified whichever node was queried, although offsets are
// relative to that node.
func TestClocks(t *testing.T) {
	for _, c := range []struct {
		name   string
		clocks []time.Duration // of n1, n2, ...
		wrong  string
		want   string
	}{
		{"all are right", []time.Duration{0, 100 * time.Millisecond, -100 * time.Millisecond}, "", ""},
		{"one is ahead", []time.Duration{0, 0, 2 * time.Hour}, "n3", "2h0m0s ahead of the other nodes' clocks"},
		{"one is behind", []time.Duration{-5 * time.Second, 0, 0}, "n1", "5s behind the other nodes' clocks"},
		{"two differ", []time.Duration{0, time.Hour}, "n2", "1h0m0s ahead of the other nodes' clocks"},
		{"one has no other", []time.Duration{time.Hour}, "", ""},
	} {
		for queried := range c.clocks {
			var members []wire.Member
			for i, clock := range c.clocks {
				offset := (clock - c.clocks[queried]).Milliseconds()
				members = append(members, wire.Member{ID: "n" + string(rune('1'+i)), ClockOffsetMillis: &offset})
			}
			var f Findings
			checkClocks(members[queried].ID, append(members, wire.Member{ID: "silent"}), &f)
			wrong, found := "", ""
			for _, one := range f {
				if one.Verdict != wire.FindingOK {
					wrong, found = wrong+one.About, one.Found
				}
			}
			if wrong != c.wrong || found != c.want || len(f) != len(c.clocks) {
				t.Errorf("%s, and n%d is asked: %+v", c.name, queried+1, f)
			}
		}
	}
}

// If many hosts fall silent together, they stay in service. If only a few do, they
// are not offered.
func TestSilentHosts(t *testing.T) {
	since := time.Date(2026, 5, 1, 3, 4, 0, 0, time.UTC)
	for _, c := range []struct {
		status *wire.SilentHosts
		want   []string
	}{
		{nil, nil},
		{&wire.SilentHosts{Count: 12, Of: 30, Since: since, InService: true}, []string{"12 of 30 hosts silent since 2026-05-01 03:04 UTC", "a network problem", "keep their claims"}},
		{&wire.SilentHosts{Count: 1, Of: 1, Since: since}, []string{"1 of 1 host silent since", "get no new claims", "keep their existing ones"}},
	} {
		var f Findings
		RecentEvents("n1", wire.Cluster{SilentHosts: c.status}, &f)
		if c.status == nil && len(f) == 0 {
			continue
		}
		if len(f) != 1 {
			t.Fatalf("findings for %+v = %+v, want one", c.status, f)
		}
		if f[0].Check != "hosts" || f[0].Verdict != wire.FindingWarn {
			t.Errorf("%+v: got verdict %s about %s, want a warning about hosts", c.status, f[0].Verdict, f[0].Check)
		}
		if f[0].Fix == "" {
			t.Errorf("%+v: got no fix, want one", c.status)
		}
		for _, want := range c.want {
			if !strings.Contains(f[0].Found, want) {
				t.Errorf("%+v: %q lacks %q", c.status, f[0].Found, want)
			}
		}
	}
}

func TestClusterTime(t *testing.T) {
	const hour = 3_600_000
	for _, c := range []struct {
		name   string
		offset int64   // of the cluster time from n1's clock
		clocks []int64 // likewise
		want   string
	}{
		{"single server, ahead", 8 * hour, []int64{0}, "warn: cluster time is 8h0m0s ahead"},
		{"behind", -hour, []int64{0, 0, 0}, "warn: cluster time is 1h0m0s behind"},
		{"only the queried clock is wrong", hour, []int64{0, hour, hour}, ""},
	} {
		status := wire.Cluster{NodeID: "n1", TimeOffsetMillis: &c.offset}
		for i := range c.clocks {
			status.Members = append(status.Members, wire.Member{ClockOffsetMillis: &c.clocks[i]})
		}
		var f Findings
		checkClusterTime(status, &f)
		if len(f) != min(1, len(c.want)) || len(f) == 1 && !strings.HasPrefix(f[0].Verdict+": "+f[0].Found, c.want) {
			t.Errorf("%s: got %+v, want %q", c.name, f, c.want)
		}
	}
}
