package peer

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestStreamTarget(t *testing.T) {
	for _, c := range []struct{ id, addr, node string }{
		{"n1@0a1b", "10.0.0.1:7100", "n1"},
		{"n1@0a1b", "[fd00::1]:7100", "n1"},
		{"a@b@0a1b", "host:1", "a@b"},
		{"n1", "host:1", "n1"}, // a bare node ID is returned unchanged
		{"", "host:1", ""},
	} {
		addr, server := SplitStreamTarget(StreamTarget(raft.ServerID(c.id), raft.ServerAddress(c.addr)))
		if addr != c.addr || server != c.id || NodeOf(server) != c.node {
			t.Errorf("%+v: server %q of node %q at %q", c, server, NodeOf(server), addr)
		}
	}
	if addr, server := SplitStreamTarget("host:1"); addr != "host:1" || server != "" {
		t.Errorf("without a server: %q, %q", addr, server)
	}
}
