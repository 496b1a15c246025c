package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/wire"
)

func TestVersionOrder(t *testing.T) {
	t.Parallel()
	want := []string{"0.1.0-dev", "0.2.0-dev", "0.2.0-dev.3", "0.2.0-dev.10", "0.2.0-rc1", "0.2.0", "0.9.0", "0.10.0"}
	for i, a := range want {
		for _, b := range want[i+1:] {
			if compareVersions(a, b) >= 0 || compareVersions(b, a) <= 0 {
				t.Errorf("%s does not come before %s", a, b)
			}
		}
	}
}

func TestVersionsNameOlderMachines(t *testing.T) {
	t.Parallel()
	var f Findings
	checkVersions(wire.Cluster{
		Members: []wire.Member{{ID: "n1", Version: "0.10.0"}, {ID: "n2", Version: "0.9.0"}, {ID: "down"}},
		Agents:  []wire.AgentVersion{{Version: "0.9.0", Count: 5, Hosts: []string{"gpu-4", "n2"}}, {Version: "0.10.0", Count: 1, Hosts: []string{"n1"}}},
	}, &f)
	if want := "some machines run a version older than 0.10.0: 0.9.0 on gpu-4, n2 and 3 more"; len(f) != 1 || f[0].Found != want {
		t.Errorf("got %+v, want %q", f, want)
	}
}

func TestWarnings(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)
	member := func(id, trouble string, hours int) wire.Member {
		return wire.Member{ID: id, Role: "voter", Healthy: true, Trouble: trouble, TroubleCode: string(fault.Parse("", trouble)), Certificates: []wire.Certificate{{Ends: now.AddDate(1, 0, 0)}, {Ends: now.Add(time.Duration(hours) * time.Hour)}}}
	}
	const full = "disk full: /data: 3 MiB are free"
	for _, c := range []struct {
		members []wire.Member
		want    []string
	}{
		{[]wire.Member{member("n1", full, 31*24), member("n2", "", 31*24)}, nil},
		{[]wire.Member{member("n1", "", 30*24-1), member("n2", "", -1)}, []string{
			"a certificate of node n1 expires within 30 days, on 2026-05-30", "a certificate of node n2 expired on 2026-04-30",
		}},
		{[]wire.Member{member("n1", full, 999), {ID: "slow", Role: "voter", Leader: true}}, nil},
		{[]wire.Member{member("n1", full, 999), {ID: "down", Role: "voter"}}, []string{
			"the cluster accepts no changes, and no job can start: the disk is full or read-only on n1",
		}},
	} {
		if got := Warnings(c.members, now); !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	var f Findings
	if checkWrites([]wire.Member{member("n1", full, 999)}, &f); len(f) != 1 || f[0].Verdict != wire.FindingFail {
		t.Errorf("got %+v for a cluster that accepts no changes, want a failure", f)
	}
}

// join owns the certificates, the join token and the list of nodes, so no advice may set them by hand.
func TestInvitedClusterGetsNoManualAdvice(t *testing.T) {
	t.Parallel()
	for code := range remedies {
		if code == fault.JoinBlocked || code == fault.Dissolved {
			continue // only a node that was started by hand founds a cluster of its own
		}
		m := wire.Member{ID: "n1", Role: "voter", Healthy: true, Invited: true, Trouble: "a fault", TroubleCode: string(code), Certificates: []wire.Certificate{{Use: "api"}}}
		for _, f := range Of(wire.Cluster{NodeID: "n1", LeaderID: "n1", Invited: true, Members: []wire.Member{m}}, time.Now()) {
			for _, manual := range []string{"treenode cert", "--join", "--node-id", "token new", "docs/operating/certificates.md"} {
				if strings.Contains(f.Fix, manual) {
					t.Errorf("%s: got advice %q, want none with %q", code, f.Fix, manual)
				}
			}
		}
	}
}
