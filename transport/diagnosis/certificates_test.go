package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/wire"
)

func TestCertificates(t *testing.T) {
	now := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		left time.Duration
		want string
	}{{90 * 24 * time.Hour, wire.FindingOK}, {24 * time.Hour, wire.FindingWarn}, {-time.Hour, wire.FindingFail}} {
		var f Findings
		Certificates(wire.Member{ID: "n2", Peer: "10.0.0.2:8779", Certificates: []wire.Certificate{
			{Use: "peer", Ends: now.Add(c.left)}, {Use: "api", Ends: now.AddDate(1, 0, 0), Hosts: []string{"10.0.0.2", "treenode.example"}},
		}}, now, &f)
		if len(f) != 2 || f[0].Verdict != c.want || f[1].Verdict != wire.FindingOK {
			t.Errorf("%v left: %+v", c.left, f)
		}
		// The new certificate must cover all names that clients use for the node.
		if c.want != wire.FindingOK && !strings.Contains(f[0].Fix, "`treenode cert node n2 --host 10.0.0.2,treenode.example --out new/") {
			t.Errorf("advice: %s", f[0].Fix)
		}
	}
}

// If certificates prevent a quorum, no data is lost, and the advice must not be to
// recover.
func TestQuorumLostToCertificates(t *testing.T) {
	member := func(id string, healthy bool) wire.Member {
		m := wire.Member{ID: id, Role: "voter", Healthy: healthy, Peer: id + ":8779"}
		if !healthy {
			m.Error, m.ErrorCode = "x509: certificate has expired or is not yet valid", string(fault.CertificateRejected)
		}
		return m
	}
	for _, f := range Of(wire.Cluster{NodeID: "n1", Members: []wire.Member{member("n1", true), member("n2", false), member("n3", false)}}, time.Now()) {
		renews := strings.Contains(f.Fix, "renew") || strings.Contains(f.Fix, "treenode cert node")
		if f.Check != "leader" && f.Check != "lag" && !renews {
			t.Errorf("%s: got the fix %q, want one that renews certificates", f.Check, f.Fix)
		}
		if strings.Contains(f.Fix, "lost for good") {
			t.Errorf("%s: got the fix %q, want one without \"lost for good\"", f.Check, f.Fix)
		}
	}
}
