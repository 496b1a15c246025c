package diagnosis

import (
	"cmp"
	"net/url"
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
	{[]string{"the file system is read-only", "read-only file system"},
		"the kernel does this after an error (dmesg): stop the node, unmount, fsck, mount, start it (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{"audit: "},
		"fix the reported problem, or free some space: the node can't run without its audit log, and restarts automatically (see docs/audit.md, \"When it can't be written\")"},
	{[]string{"disk full", "no space left on device", "disk quota exceeded"},
		"free some space, or enlarge the file system: the node resumes automatically. In its data directory only damaged-* and replaced-by-* may be deleted (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{"was deleted or unmounted while the node ran"},
		"mount it, if it was unmounted. Then `systemctl restart treenode`: an empty directory is rebuilt from the other nodes (see docs/disks.md, \"A directory that was deleted\")"},
	{[]string{"is slow: a flush takes"},
		"look at dmesg, smartctl and what else writes to that disk; another node leads meanwhile. If it stays slow, replace it and start the node with an empty data directory (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{rollbackPhrase},
		"nothing is wrong with its disk: an old copy was restored. Keep the other nodes running: this one is rebuilt from them automatically (see docs/disks.md, \"Directories that were copied\")"},
	{[]string{"unknown level ", "unknown kind of ", "this program reads up to "},
		"the cluster's log needs a newer version than the one installed: reinstall the newer one, then `systemctl restart treenode`. Its data is intact (see docs/upgrades.md, \"The way back\")"},
	{[]string{"no other member is known that could have another copy"},
		"this may be the only copy: keep its data directory, and start an empty one from the newest archive (see docs/backup.md, \"Restoring three nodes\")"},
	{[]string{" is damaged", " is corrupt"},
		"leave its data directory alone, and bring missing nodes back: it is rebuilt from the others once they have a leader without it. Then look at its disk: dmesg, smartctl (see docs/disks.md, \"Damage\")"},
	{[]string{"has been in flight for", "hangs in the disk", "the disk hangs"},
		"look at dmesg, the controller and the network to the storage; a restart does not help. The node resumes once the disk responds (see docs/disks.md, \"Full and read-only disks\")"},
	{[]string{"no more writes"},
		"look at dmesg and smartctl: the node resumes once the disk accepts writes. If it keeps failing, replace the disk and start the node with an empty data directory: it is rebuilt from the others (see docs/disks.md)"},
	{[]string{"this is a copy of its directory"},
		"stop this copy. To have one more node, start it with an empty data directory and a --node-id of its own (see docs/disks.md, \"Directories that were copied\")"},
	{[]string{"(a certificate is not taken)"},
		"renew the certificates of the silent nodes: nothing is lost (see docs/certificates.md, \"Renew a certificate\")"},
	{[]string{"all voters have to answer", "more --join addresses have to answer"},
		"start the silent nodes. " + trustAdvice},
	{[]string{"for a majority of the others to have a leader"},
		"start the other nodes, or fix the network between their peer ports: this node is then rebuilt from them. " + trustAdvice},
	{[]string{"of the other voters whether its directory is up to date"},
		"start the silent nodes, or fix the network to their peer ports: it then resumes voting automatically. If they are lost for good, see docs/backup.md, \"Most nodes are lost for good\""},
	{[]string{"has no join token", "valid join token", "join token "},
		"make one with `treenode cluster token new`, put it into the file that its --join-token-file names (mode 0600), and start it again (see docs/certificates.md, \"Join tokens\")"},
	{[]string{"it belongs to no cluster yet"},
		"start the other nodes, or correct its --join; --bootstrap-expect has to be the same on all new nodes (see docs/install.md)"},
	{[]string{"its peer certificate has ended"},
		"issue a new one before restarting anything: the node reads it at once (see docs/certificates.md, \"Renew a certificate\")"},
	{[]string{"and still votes"},
		"start the members that are down: it then loses its vote by itself. If it is to vote, start it without --nonvoter (see docs/operations.md, \"Add a node\")"},
	{[]string{"it can't join the other one"},
		"remove the cause: a join token is made by `treenode cluster token new` there, and named by --join-token-file; a taken node id needs another --node-id, a newer cluster an upgrade of this node first (see docs/trouble.md, \"Two clusters\")"},
	{[]string{"has given itself up for cluster"},
		"start it with --join and the peer address of a node of that cluster (see docs/trouble.md, \"Two clusters\")"},
	{[]string{"the policy's files are not taken"},
		"fix that file: it takes effect within two seconds, without a restart (see docs/access.md, \"Rules of your own\")"},
	{[]string{"removed from the cluster"},
		"turn it off if that was intended. Otherwise give it an empty data directory, and it joins again: `systemctl stop treenode`, `mv /var/lib/treenode /var/lib/treenode.removed`, `systemctl start treenode` (see docs/operations.md, \"Replace a node\")"},
	{[]string{"no digest has a majority"},
		"leave all data directories as they are: no state has a majority, and an operator must decide which is right (see docs/disks.md, \"A node that halted\")"},
	{[]string{"has digest", "state machine halted"},
		"keep a copy of its data directory and report it; then start the node with an empty one, which is rebuilt from the others (see docs/disks.md, \"A node that halted\")"},
	{[]string{"the process ended without saying why"},
		"find out what killed it: dmesg (out of memory), journalctl -u treenode. It restarts automatically (see docs/disks.md, \"Crash loops\")"},
	{[]string{"panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGABRT: "},
		"keep last-crash.log of its data directory and report it. It restarts automatically, with a growing delay (see docs/disks.md, \"Crash loops\")"},
	{[]string{"a hand-over of leadership hangs"},
		"look for an intermittently slow disk or network link (treenode top); the node recovers automatically (see docs/trouble.md)"},
	{[]string{"address already in use"},
		"another process has its port (ss -ltnp): stop that process, and the node starts automatically (see docs/trouble.md)"},
	{[]string{"permission denied"},
		"give the data directory to the user that the node runs as (ls -l, chown -R): it starts by itself (see docs/install.md)"},
}

// trustAdvice is the last resort for copied directories when too few other members
// remain. It must be followed on every waiting node, because one alone is not a
// majority.
const trustAdvice = "Only if they are lost for good, run this on each node that waits: `systemctl stop treenode`, " +
	"`treenode trust --data-dir /var/lib/treenode --accept-data-loss`, `systemctl start treenode` (see docs/disks.md, \"Directories that were copied\")"

// emptyClusterPhrase identifies the fault messages about a node's own empty cluster. It is cut off so
// that it matches both "has" and "had".
const emptyClusterPhrase = "its own cluster ha"

// HasNothing reports whether a node's message means that its own cluster is empty
// and that it is trying to join another. Such a node holds no claims.
func HasNothing(trouble string) bool { return strings.Contains(trouble, emptyClusterPhrase) }

// waitingPhrase occurs in the message of a node that waits for clearance to vote.
const waitingPhrase = "it does not vote yet"

// rollbackPhrase occurs in the message about a data directory that was rolled back.
const rollbackPhrase = "may not be used"

func isRollback(cause string) bool { return strings.Contains(cause, rollbackPhrase) }

// RemedyFor returns advice for the fault that a node reports.
func RemedyFor(trouble string) string { return remedyFor(trouble).fix }

func remedyFor(trouble string) remedy {
	for _, r := range remedies {
		for _, phrase := range r.phrases {
			if strings.Contains(trouble, phrase) {
				return r
			}
		}
	}
	return remedy{[]string{""}, "its log says more (journalctl -u treenode); docs/trouble.md lists common problems"}
}

// Trouble adds the fault that a node reports, with advice. It adds no duplicate if
// the node was queried more than once.
func Trouble(node, trouble string, f *Findings) {
	TroubleOf(wire.Member{ID: node, Trouble: trouble}, f)
}

// TroubleOf is like Trouble for m.Trouble. Its advice fits the way in which the cluster was set up.
func TroubleOf(m wire.Member, f *Findings) {
	finding := wire.Finding{Check: "trouble", About: m.ID, Verdict: wire.FindingWarn, Found: m.Trouble, Fix: RemedyFor(m.Trouble)}
	if m.Invited {
		finding.Fix = cmp.Or(invitedRemedy(m), finding.Fix)
	}
	if !slices.ContainsFunc(*f, func(o wire.Finding) bool { return o.Check == finding.Check && o.About == m.ID && o.Found == m.Trouble }) {
		*f = append(*f, finding)
	}
}

// invitedRemedy returns the advice that differs if "treenode join" owns the node's certificates and
// options, or "".
func invitedRemedy(m wire.Member) string {
	address := "ADDRESS"
	if u, err := url.Parse(m.API); err == nil && u.Host != "" {
		address = u.Host
	}
	switch remedyFor(m.Trouble).phrases[0] {
	case "(a certificate is not taken)":
		return "renew the certificates of the silent nodes, and nothing is lost: for each, " + inviteAdvice("NAME")
	case "its peer certificate has ended":
		return "before restarting anything, " + inviteAdvice(m.ID)
	case "has no join token":
		return "it needs a new invitation: " + addNodeAdvice(m.ID, address)
	case "it belongs to no cluster yet":
		return "let the other nodes join: for each, " + inviteAdvice("NAME") + ". If they have, a firewall may block their peer ports (see docs/install.md, \"Firewalls\")"
	case "removed from the cluster":
		return "if that was intended, run `sudo treenode leave` there. Otherwise, " + addNodeAdvice(m.ID, address)
	case "this is a copy of its directory":
		return "stop this copy. To have one more node, use a machine without such a copy: " + addNodeAdvice("NAME", "ADDRESS")
	}
	return ""
}
