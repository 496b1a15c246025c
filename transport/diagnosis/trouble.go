package diagnosis

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// A node reports its fault as a message, and older versions report nothing more
// structured. So advice is selected by phrases in that message. A test checks that
// the code still contains each phrase.

// remedy is the fix for one kind of fault.
type remedy struct {
	phrases []string // the remedy applies if the message contains any of these
	fix     string
}

// remedies is in order of priority: the first match wins.
var remedies = []remedy{
	{[]string{"audit: "},
		"mend what it names, or make room there: without a record it may not act, and it starts again by itself (see docs/audit.md, \"When it can't be written\")"},
	{[]string{"the file system is read-only", "read-only file system"},
		"the kernel makes it so after an error (dmesg): stop the node, unmount, fsck, mount, start it (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{"disk full", "no space left on device", "disk quota exceeded"},
		"make room there, or the file system larger: it goes on by itself. In its data directory only damaged-* and replaced-by-* may be deleted (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{"was deleted or unmounted while the node ran"},
		"mount it, if it was unmounted. Then `systemctl restart treenode`: the others fill an empty directory (see docs/disks.md, \"A directory that was deleted\")"},
	{[]string{"is slow: a flush takes"},
		"look at dmesg, smartctl and what else writes to that disk; another node leads meanwhile. If it stays slow, replace it and start the node with an empty data directory (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{rollbackPhrase},
		"nothing is wrong with its disk: an old copy was put back. Keep the other nodes running: they fill this one by themselves (see docs/disks.md, \"Directories that were copied\")"},
	{[]string{"unknown level ", "unknown kind of ", "this program reads up to "},
		"the cluster's log needs a newer program than runs there: install that again, then `systemctl restart treenode`. Its data is whole (see docs/upgrades.md, \"The way back\")"},
	{[]string{"no other member is known that could have another copy"},
		"this may be the only copy: keep its data directory, and start an empty one from the newest archive (see docs/backup.md, \"Restoring three nodes\")"},
	{[]string{" is damaged", " is corrupt"},
		"leave its data directory alone, and bring missing nodes back: the others fill it once they have a leader without it. Then look at its disk: dmesg, smartctl (see docs/disks.md, \"Damage\")"},
	{[]string{"has been in flight for", "hangs in the disk", "the disk hangs"},
		"look at dmesg, the controller and the network to the storage; a restart does not help. It opens again once the call has come back (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{"no more writes"},
		"look at dmesg and smartctl: it opens again once the disk takes writes. If it keeps failing, replace the disk and start the node with an empty data directory: the others fill it (see docs/disks.md)"},
	{[]string{"this is a copy of its directory"},
		"stop this copy. To have one more node, start it with an empty data directory and a --node-id of its own (see docs/disks.md, \"Directories that were copied\")"},
	{[]string{"(a certificate is not taken)"},
		"renew the certificates of the silent nodes: nothing is lost (see docs/certificates.md, \"Renew a certificate\")"},
	{[]string{"all voters have to answer"},
		"start the silent nodes. " + trustAdvice},
	{[]string{"for a majority of the others to have a leader"},
		"start the other nodes, or mend the network between their peer ports: they fill this one then. " + trustAdvice},
	{[]string{"of the other voters whether its directory is up to date"},
		"start the silent nodes, or mend the network to their peer ports: it votes by itself then. If they are lost for good, see docs/backup.md, \"Most nodes are lost for good\""},
	{[]string{"has no join token", "valid join token", "join token "},
		"make one with `treenode cluster token new`, put it into the file that its --join-token-file names (mode 0600), and start it again (see docs/certificates.md, \"Join tokens\")"},
	{[]string{"it belongs to no cluster yet"},
		"start the other nodes, or correct its --join; --bootstrap-expect has to be the same on all new nodes (see docs/install.md)"},
	{[]string{"its peer certificate has ended"},
		"make a new one before anything is restarted: the node reads it at once (see docs/certificates.md, \"Renew a certificate\")"},
	{[]string{"and still votes"},
		"start the members that are down: it then loses its vote by itself. If it is to vote, start it without --nonvoter (see docs/operations.md, \"Add a node\")"},
	{[]string{"it can't join the other one"},
		"do away with that reason: a join token is made by `treenode cluster token new` there, and named by --join-token-file; a taken node id needs another --node-id, a newer cluster an upgrade of this node first (see docs/trouble.md, \"Two clusters\")"},
	{[]string{"has given itself up for cluster"},
		"start it with --join and the peer address of a node of that cluster (see docs/trouble.md, \"Two clusters\")"},
	{[]string{"the policy's files are not taken"},
		"mend that file: it counts within two seconds, without a restart (see docs/access.md, \"Rules of your own\")"},
	{[]string{"removed from the cluster"},
		"turn it off if that was meant. Else give it an empty data directory, and it joins again: `systemctl stop treenode`, `mv /var/lib/treenode /var/lib/treenode.removed`, `systemctl start treenode` (see docs/operations.md, \"Replace a node\")"},
	{[]string{"no digest has a majority"},
		"leave all data directories as they are: no state has a majority, and somebody has to decide which is right (see docs/disks.md, \"A node that halted\")"},
	{[]string{"has digest", "state machine halted"},
		"keep a copy of its data directory and report it; then start the node with an empty one, which the others fill (see docs/disks.md, \"A node that halted\")"},
	{[]string{"the process ended without saying why"},
		"find out who killed it: dmesg (out of memory), journalctl -u treenode. It starts again by itself (see docs/disks.md, \"Crash loops\")"},
	{[]string{"panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGABRT: "},
		"keep last-crash.log of its data directory and report it. It starts again by itself, and rests longer each time (see docs/disks.md, \"Crash loops\")"},
	{[]string{"a hand-over of leadership hangs"},
		"look for a disk or a link that is slow now and then (treenode top); the node opens again by itself (see docs/trouble.md)"},
	{[]string{"address already in use"},
		"another process has its port (ss -ltnp): end that, and the node starts by itself (see docs/trouble.md)"},
	{[]string{"permission denied"},
		"give the data directory to the user that the node runs as (ls -l, chown -R): it starts by itself (see docs/install.md)"},
}

// trustAdvice is the last resort for copied directories when too few other members
// remain. It must be followed on every waiting node, because one alone is not a
// majority.
const trustAdvice = "Only if they are lost for good, run this on each node that waits: `systemctl stop treenode`, " +
	"`treenode trust --data-dir /var/lib/treenode --accept-data-loss`, `systemctl start treenode` (see docs/disks.md, \"Directories that were copied\")"

// emptyClusterPhrase occurs in the message of a node whose own cluster is or was
// empty.
const emptyClusterPhrase = "its own cluster ha"

// HasNothing reports whether a node's message means that its own cluster is empty
// and that it is trying to join another. Such a node holds no claims.
func HasNothing(trouble string) bool { return strings.Contains(trouble, emptyClusterPhrase) }

// rollbackPhrase occurs in the message about a data directory that was rolled back.
const rollbackPhrase = "may not be used"

func isRollback(cause string) bool { return strings.Contains(cause, rollbackPhrase) }

// RemedyFor returns advice for the fault that a node reports.
func RemedyFor(trouble string) string {
	for _, r := range remedies {
		for _, phrase := range r.phrases {
			if strings.Contains(trouble, phrase) {
				return r.fix
			}
		}
	}
	return "its log says more (journalctl -u treenode); docs/trouble.md has what commonly breaks"
}

// Trouble adds the fault that a node reports, with advice. It adds no duplicate if
// the node was queried more than once.
func Trouble(node, trouble string, f *Findings) {
	finding := wire.Finding{Check: "trouble", About: node, Verdict: wire.FindingWarn, Found: trouble, Fix: RemedyFor(trouble)}
	if !slices.Contains(*f, finding) {
		*f = append(*f, finding)
	}
}
