package server

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/placement"
	"github.com/treenode/treenode/transport/raftnet"
	"github.com/treenode/treenode/transport/underway"
	"github.com/treenode/treenode/transport/wire"
)

// formatCount formats n with thousands separators, as the documentation does.
func formatCount(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func formatSize(bytes int) string {
	if bytes%(1<<20) == 0 {
		return formatCount(bytes>>20) + " MiB"
	}
	return formatCount(bytes>>10) + " KiB"
}

func formatSeconds(d time.Duration) string { return strconv.Itoa(int(d.Seconds())) + " s" }

// limits returns the expected rows of the table in docs/limits.md.
func limits() [][2]string {
	c, p, n, state := cluster.LimitsOf(), placement.LimitsOf(), raftnet.DefaultLimits(), tree.LimitsOf()
	return [][2]string{
		{"the whole state", "memory of each node"},
		{"members of a cluster", formatCount(c.Members)},
		{"round trip between nodes", strconv.Itoa(int(cluster.DefaultTiming().Lease.Milliseconds())) + " ms"},
		{"operations in one change", formatCount(wire.OpsPerTxnMax)},
		{"one change, packed", formatSize(c.PackedBytes)},
		{"providers or consumers on a list's page", formatCount(max(wire.PageProvidersMax, wire.PageConsumersMax))},
		{"name of a provider; of a class or trait", formatCount(state.ProviderName) + " characters; " + formatCount(state.VocabularyName) + " bytes"},
		{"reason of a cordon", "255 characters"},
		{"stored users and agents; tokens of each", formatCount(tree.MaxUsers) + "; " + formatCount(tree.MaxUserTokens)},
		{"an amount", formatCount(state.Amount)},
		{"a repeated request gets its first answer", formatCount(int(fsm.RequestWindow/3600e6)) + " hour"},
		{"a request's time", formatSeconds(cluster.DefaultTiming().Request)},
		{"body, native API", formatSize(wire.BodyBytesMax)},
		{"body, Placement", formatSize(p.BodyBytes)},
		{"large bodies and long answers in progress", formatSize(underway.MemoryMax) + ", half of it for one address"},
		{"searches at a time, of the Placement API and of `/v1` each", "twice the processors"},
		{"a search", formatCount(p.SearchSteps/1e6) + " million steps; " + formatCount(p.Candidates) + " candidates or " + formatSize(p.CandidateBytes)},
		{"API: connections", formatCount(maxConnections) + ", at most half of the files that the process may have open"},
		{"API: connections from one address", formatCount(ConnectionsPerAddress) + ", at most three quarters of all"},
		{"API: TLS handshake", formatSeconds(handshakeTimeout)},
		{"API: headers and URL", formatSeconds(readHeaderTimeout) + ", " + formatSize(HeadBytes)},
		{"API: a request with its body", formatSeconds(readTimeout)},
		{"API: an answer", formatSeconds(writeTimeout)},
		{"API: idle connection", formatSeconds(idleTimeout)},
		{"changes that wait for the log; for the leader", formatCount(c.Queue) + " and " + formatSize(c.QueueBytes) + " of them, each"},
		{"changes in progress on a node", formatSize(c.HeldBytes) + ", and " + formatSize(c.HeldLargeBytes) + " of large ones"},
		{"a small change; one log entry", formatSize(c.CommandBytes) + "; " + formatSize(c.EntryBytes)},
		{"peers: handshakes, Raft streams, connections for calls", formatCount(n.HandshakesMax) + ", " + formatCount(n.RaftStreamsMax) + ", " + formatCount(n.CallConnsMax)},
		{"peers: handshake; reading a request; sending an answer", formatSeconds(n.HandshakeTimeout) + "; " + formatSeconds(n.CallReadTimeout) + "; " + formatSeconds(n.CallWriteTimeout)},
		{"peers: calls answered at a time, bytes of them", formatCount(n.CallsMax) + ", " + formatSize(n.CallBytesInFlightMax)},
		{"encryption keys", formatCount(atrest.KeysMax)},
		{"limits of projects; of users", formatCount(state.ProjectLimits) + " each"},
		{"login, host and command of a claim", formatCount(tree.MaxDetailBytes) + " bytes each"},
		{"claims that wait for room: of one project; of all", formatCount(c.WaitingPerProject) + " and " + formatSize(c.WaitingBytesPerProject) + "; " + formatCount(c.Waiting) + " and " + formatSize(c.WaitingBytes)},
		{"hosts in a status; GPUs in a heartbeat", formatCount(wire.MaxStatusHosts) + "; " + formatCount(wire.MaxHeartbeatGPUs)},
		{"a claim with an end", "1 second to " + formatCount(wire.ForSecondsMax/(366*24*3600)) + " years"},
		{"how long a holder may be silent", formatCount(wire.LeaseSecondsMin) + " seconds to " + formatCount(wire.LeaseSecondsMax/60) + " minutes"},
		{"claims in one renewal", formatCount(wire.RenewMax)},
	}
}

// The documented limits match the code, and the table has no other rows.
func TestDocumentedLimits(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	section, _, _ := strings.Cut(string(text), "\n## ")
	documented := map[string]string{}
	for line := range strings.Lines(section) {
		cells := strings.Split(line, "|")
		if len(cells) != 6 || strings.HasPrefix(line, "|---") || strings.TrimSpace(cells[1]) == "what" {
			continue
		}
		documented[strings.TrimSpace(cells[1])] = strings.TrimSpace(cells[2])
	}
	for _, l := range limits() {
		if got := documented[l[0]]; got != l[1] {
			t.Errorf("%q is documented as %q, and is %q", l[0], got, l[1])
		}
		delete(documented, l[0])
	}
	for what, limit := range documented {
		t.Errorf("%q, %q is documented, and in no list of this test", what, limit)
	}
}
