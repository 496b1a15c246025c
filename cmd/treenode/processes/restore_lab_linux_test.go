package processes

import (
	"strings"
	"testing"
)

func TestLostLabIsRestoredFromAnOldCopy(t *testing.T) {
	l := newInitLab(t)
	l.follow("ops", l.must("ops", "treenode init --admin ops --node a="+l.address(1)+"; cp -a ops/treenode/cluster old", ""), "invite")
	l.invite("ops", "treenode invite b --node "+l.address(2), "b", "b has joined as a node")
	l.must("ops", "treenode user add ops --new-token; treenode user add ann >ann.login; treenode limit set --user ann PGPU=3", "")
	l.must("ann", "treenode login <ann.login", "")
	l.must("ops", "treenode claim new --name kept b_pci_0000_01_00_0:PGPU=1; treenode backup monday.archive", "")
	l.must("ops", "! treenode invite a --restore monday.archive >invitation", "still responds")
	l.stop("a")
	l.stop("b")
	l.must("root", "rm -r a/join b/join ops; umask 077; echo one:$(head -c 32 /dev/urandom | base64) >keys", "")

	// The copy knows neither b nor a valid token of the administrator.
	const flags = " --ca-dir old --encryption-key-file keys"
	out := l.invite("ops", "treenode invite b --restore monday.archive --node "+l.address(2)+flags, "b", "b has joined as a node")
	l.must("ops", "treenode invite a --ca-dir old >/dev/null || true", "To log in to the restored cluster")
	l.follow("ops", out, "treenode")
	l.wantVoters("a", "b")
	l.must("ann", "treenode login --status", "ann")
	l.must("ops", "treenode limit list; treenode claim show kept", "ann")
	l.must("ops", "test ! -e old/restore.login; grep -q encryption_key_file a/join/node/treenode.yaml", "")
	l.must("new", "treenode login <old/admin.login", "ops")

	// An unused token would make invite take the node for one that has yet to return, even after its removal.
	l.must("ops", "treenode cluster token list -o json", `"used"`)
}

func TestReinstalledServerRevivesNoToken(t *testing.T) {
	l := newInitLab(t)
	l.follow("ops", l.must("ops", "treenode init --admin ops --ca-dir keys --node a="+l.address(1), ""), "invite")
	l.must("ops", "treenode user add agent:a --new-token --ci --token-name default", "")
	l.stop("a")
	l.must("root", "rm -r a/join", "")
	l.invite("ops", "treenode invite a --ca-dir keys", "a", "is the cluster's only node, and has no data")
}

func TestReinstallRevivesNoTokenThatWasReplacedElsewhere(t *testing.T) {
	l := newInitLab(t)
	l.follow("ops", l.must("ops", "treenode init --admin ops --ca-dir keys --node a="+l.address(1), ""), "invite")
	l.must("ops", "treenode status", "")
	l.must("laptop", "treenode login <keys/admin.login; treenode user add ops --new-token", "")
	l.stop("a")
	l.must("root", "rm -r a/join", "")
	l.invite("ops", "treenode invite a --ca-dir keys", "a", "is the cluster's only node, and has no data")
}

func TestEmptiedNodeFoundsNoCluster(t *testing.T) {
	l := newInitLab(t)
	l.follow("ops", l.must("ops", "treenode init --admin ops --node a="+l.address(1), ""), "invite")
	l.stop("a")
	const noFounding = "test ! -e a/join/node/certs/founding.json; ! grep -e bootstrap_expect -e founding a/join/node/treenode.yaml"
	l.must("root", noFounding, "")
	if out := l.join("a", "invitation"); !strings.Contains(out, "a has joined as a node") {
		t.Fatalf("with its data and its first invitation: got\n%s\nwant the node to start", out)
	}
	l.stop("a")
	l.must("root", "rm -r a/join/data; treenode join --dir a/join <invitation", "The cluster has run before")
	l.must("root", noFounding, "")
}

func TestEncryptedAutomaticArchiveIsRestored(t *testing.T) {
	l := newInitLab(t)
	l.must("ops", "umask 077; for f in keys other; do echo one:$(head -c 32 /dev/urandom | base64) >$f; done", "")
	l.must("ops", "treenode init --admin ops --node a="+l.address(1), "")
	const invite = "treenode invite a --encryption-key-file keys"
	l.invite("ops", invite, "a", "a has joined as a node")
	l.must("ops", "treenode user add ann >ann.login; treenode limit set --user ann PGPU=3; treenode claim new --name kept --gpus 1", "")

	// A node that starts without an archive writes one at once.
	l.stop("a")
	l.must("root", "rm -rf a/join/data/backups", "")
	l.invite("ops", invite, "a", "a has joined as a node")
	l.until("the node has written an archive", func() bool {
		_, err := l.try("root", "cp a/join/data/backups/*.archive hourly.archive")
		return err == nil
	})
	const check = "treenode serve --check --config a/join/node/treenode.yaml --data-dir a/join/data --encryption-key-file "
	l.must("root", check+"keys; ! "+check+"other", "raft-wal")
	l.stop("a")
	l.must("root", "rm -r a/join", "")

	const restore = "treenode invite a --restore hourly.archive"
	l.must("ops", "! "+restore+" >invitation", "pass it with --encryption-key-file")
	l.must("ops", "! "+restore+" --encryption-key-file other >invitation", "pass it with --encryption-key-file")
	l.follow("ops", l.invite("ops", restore+" --encryption-key-file keys", "a", "a has joined as a node"), "login")
	l.must("ann", "treenode login <ann.login", "ann")
	l.must("ops", "treenode limit list", "ann")
	l.must("ops", "treenode claim show kept", "PGPU=1")
	l.stop("a")
	l.must("root", "! treenode inspect a/join/data", "key")
}
