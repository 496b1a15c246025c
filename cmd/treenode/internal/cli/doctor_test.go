package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/slowtest"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// runDoctor runs doctor and returns the worst verdict of each check.
func runDoctor(t *testing.T, code int, args ...string) map[string]string {
	t.Helper()
	out, errs, got := run(t, "", append([]string{"doctor", "-o", "json"}, args...)...)
	if got != code {
		t.Fatalf("exit code %d, want %d\n%s%s", got, code, out, errs)
	}
	var told struct{ Findings diagnosis.Findings }
	if err := json.Unmarshal([]byte(out), &told); err != nil {
		t.Fatal(err)
	}
	rank := map[string]int{wire.FindingOK: 0, wire.FindingWarn: 1, wire.FindingFail: 2}
	worst := map[string]string{}
	for _, f := range told.Findings {
		if f.Verdict != wire.FindingOK && f.Fix == "" {
			t.Errorf("nothing to do about %+v", f)
		}
		if before, seen := worst[f.Check]; !seen || rank[f.Verdict] > rank[before] {
			worst[f.Check] = f.Verdict
		}
	}
	return worst
}

func TestDoctorCluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	n := furnished(t)
	minute := 2 * time.Minute
	second := func(m cluster.Member) cluster.Member {
		m.NodeID, m.RaftID, m.Leader = "n2", "n2@b", false
		return m
	}
	members, err := n.Node.Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	one := members[0]
	for _, c := range []struct {
		name    string
		members []cluster.Member
		code    int
		want    map[string]string
	}{
		{"one node", []cluster.Member{one}, cmdutil.ExitOK, map[string]string{
			"cluster": wire.FindingOK, "leader": wire.FindingOK, "quorum": wire.FindingWarn, "versions": wire.FindingOK, "lag": wire.FindingOK, "api": wire.FindingOK, "digest": wire.FindingOK,
		}},
		{"one of two is away", []cluster.Member{one, {NodeID: "n2", RaftID: "n2@b", Voter: true, Error: "refused"}}, cmdutil.ExitFailure,
			map[string]string{"quorum": wire.FindingFail, "member": wire.FindingFail}},
		{"another version, another clock", []cluster.Member{one, func() cluster.Member {
			m := second(one)
			m.Version, m.ClockOffset = "9.9.9", &minute
			return m
		}()}, cmdutil.ExitFailure, map[string]string{"versions": wire.FindingWarn, "clock": wire.FindingFail, "quorum": wire.FindingWarn}},
		{"its API is elsewhere", []cluster.Member{func() cluster.Member {
			m := one
			m.API = "http://127.0.0.1:1"
			return m
		}()}, cmdutil.ExitFailure, map[string]string{"api": wire.FindingFail}},
	} {
		n.Node.Describe = c.members
		worst := runDoctor(t, c.code, "--endpoint", n.URL, "--timeout", "5s")
		for check, want := range c.want {
			if worst[check] != want {
				t.Errorf("%s: check %s is %q, want %q", c.name, check, worst[check], want)
			}
		}
	}
	n.Node.Describe = []cluster.Member{one}
	if table := succeed(t, n, "doctor"); !strings.Contains(table, "→ start two more nodes") {
		t.Errorf("no advice in\n%s", table)
	}
}

// Endpoints of two clusters are an error, because they do not share claims.
func TestDoctorTwoClusters(t *testing.T) {
	one, other := furnished(t), furnished(t)
	given := one.URL + "," + other.URL
	if worst := runDoctor(t, cmdutil.ExitOK, "--endpoint", given); worst["endpoints"] != wire.FindingOK {
		t.Errorf("two nodes of a cluster: %v", worst)
	}
	other.Node.Cluster = "c2"
	if worst := runDoctor(t, cmdutil.ExitFailure, "--endpoint", given); worst["endpoint"] != wire.FindingFail {
		t.Errorf("nodes of two clusters: %v", worst)
	}
}

// doctor reports the reason that only the down node itself knows.
func TestDoctorNodeDown(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	n := furnished(t)
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var answer any = wire.Cluster{NodeID: "n2", State: "down", Trouble: "disk full: /data: it takes no writes yet"}
		if r.URL.Path != "/v1/cluster" || r.URL.Query().Has("members") {
			w.WriteHeader(http.StatusServiceUnavailable)
			answer = json.RawMessage(`{"error": {"kind": "not_applied", "code": "not_ready", "message": "the node is down"}}`)
		}
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(down.Close)
	for _, c := range []struct {
		endpoints string
		code      int
	}{{n.URL + "," + down.URL, cmdutil.ExitOK}, {down.URL, cmdutil.ExitFailure}} {
		if worst := runDoctor(t, c.code, "--endpoint", c.endpoints, "--timeout", "2s"); worst["trouble"] != wire.FindingWarn {
			t.Errorf("%s: %v", c.endpoints, worst)
		}
	}
}

// In any endpoint order, doctor checks the majority's cluster and names the outliers.
func TestDoctorFromEveryEndpoint(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	n, second := furnished(t), furnished(t)
	answers := func(status int, answer any) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			if err := json.NewEncoder(w).Encode(answer); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	for _, c := range []struct {
		name, odd string
		code      int
		check     string
		want      string
	}{
		{"it has not joined", answers(http.StatusOK, wire.Cluster{ClusterID: "c1", NodeID: "n4", State: "follower", Trouble: "it belongs to no cluster yet: node n4 is new to this cluster and has no join token"}), cmdutil.ExitOK, "trouble", wire.FindingWarn},
		{"an older one has not", answers(http.StatusOK, wire.Cluster{NodeID: "n4", State: "follower"}), cmdutil.ExitOK, "trouble", wire.FindingWarn},
		{"it is another cluster's", answers(http.StatusOK, wire.Cluster{ClusterID: "other", NodeID: "m1", State: "leader", LeaderID: "m1", Commit: 9}), cmdutil.ExitFailure, "endpoint", wire.FindingFail},
		{"it wants a token", answers(http.StatusUnauthorized, json.RawMessage(`{"error": {"kind": "rejected", "code": "unauthenticated", "message": "no token"}}`)), cmdutil.ExitFailure, "endpoint", wire.FindingFail},
		{"nobody is there", "http://127.0.0.1:1", cmdutil.ExitOK, "endpoint", wire.FindingWarn},
	} {
		for _, given := range [][]string{{c.odd, n.URL, second.URL}, {n.URL, c.odd, second.URL}, {n.URL, second.URL, c.odd}} {
			worst := runDoctor(t, c.code, "--endpoint", strings.Join(given, ","), "--timeout", "5s")
			if worst["cluster"] != wire.FindingOK || worst["leader"] != wire.FindingOK || worst["digest"] != wire.FindingOK || worst[c.check] != c.want {
				t.Errorf("%s, %q: %v", c.name, given, worst)
			}
		}
	}
}

func TestDoctorWithoutACluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	if worst := runDoctor(t, cmdutil.ExitFailure, "--endpoint", "127.0.0.1:1", "--timeout", "1s"); worst["cluster"] != wire.FindingFail {
		t.Errorf("%v", worst)
	}
}

// doctor distinguishes a node with an untrusted certificate from a dead one.
func TestDoctorUntrustedCertificate(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	for _, c := range []struct{ endpoint, want string }{{server.URL, "the certificate is not trusted: x509"}, {closedEndpoint(t), "no node answers"}} {
		var out string
		var code int
		// On a busy machine, doctor's requests can time out before any handshake has ended.
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
			out, _, code = run(t, "", "doctor", "--endpoint", c.endpoint)
			if strings.Contains(out, c.want) || !strings.Contains(out, "deadline exceeded") {
				break
			}
		}
		if code != cmdutil.ExitFailure || !strings.Contains(out, c.want) {
			t.Errorf("%s: exit code %d\n%s", c.endpoint, code, out)
		}
	}
}
