package clustercmd

import (
	"slices"

	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// checkProtection reports the nodes that lack backups or encryption although others have them, and those with an open
// peer port. invited is set for a cluster made by "treenode init", in which all nodes should have backups.
func checkProtection(nodes []wire.Cluster, invited bool, f *findings) {
	encrypts := func(n wire.Cluster) bool { return n.Encryption != nil && n.Encryption.Active != "" }
	wantEncryption := slices.ContainsFunc(nodes, encrypts)
	wantBackups := invited || slices.ContainsFunc(nodes, func(n wire.Cluster) bool { return n.Backups != nil })
	if len(nodes) > 0 && !wantBackups {
		f.OK("backup", "", "not checked, because automatic backups are off; the option backup_dir turns them on")
	}
	for _, n := range nodes {
		diagnosis.PeerPort(n, f)
		if wantBackups && n.Backups == nil {
			f.Bad(verdictWarn, "backup", n.NodeID, "automatic backups are off on this node",
				"set backup_dir in its options, and restart it (see docs/operating/automatic-backups.md, \"Turn them on or off\")")
		}
		if wantEncryption && !encrypts(n) {
			f.Bad(verdictWarn, "encryption", n.NodeID, "this node does not encrypt its data and archives, although other nodes do",
				"give it a key: with --encryption-key-file of `treenode invite`, or of `treenode serve` (see docs/operating/encryption.md, \"Turn it on\")")
		}
	}
}
