package diagnosis

import "github.com/treenode/treenode/transport/wire"

// PeerPort reports a node whose authentication can be bypassed through its peer port.
func PeerPort(c wire.Cluster, f *Findings) {
	if c.PeerPortOpen {
		f.Bad(wire.FindingFail, "peer port", c.NodeID, "the API needs authentication, but anybody who reaches the peer port can read and change everything",
			"give all nodes --peer-ca, --peer-cert and --peer-key (see docs/operating/authentication.md, \"Turn authentication on\")")
	}
}
