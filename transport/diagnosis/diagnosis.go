package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// Thresholds for a healthy cluster.
const (
	// maxLag is how many entries a member may be behind. It applies that many in
	// about a second.
	maxLag = 10_000
	// maxElectionsPerDay is the most that restarts and upgrades can explain.
	maxElectionsPerDay = 20
)

// Findings accumulates the results of checks.
type Findings []wire.Finding

// OK adds the result of a check that passed.
func (f *Findings) OK(check, about, format string, args ...any) {
	*f = append(*f, wire.Finding{Check: check, About: about, Verdict: wire.FindingOK, Found: fmt.Sprintf(format, args...)})
}

// Bad adds a problem and its fix.
func (f *Findings) Bad(verdict, check, about, found, fix string) {
	*f = append(*f, wire.Finding{Check: check, About: about, Verdict: verdict, Found: found, Fix: fix})
}

// Of runs all checks on the status from one node, which has queried every member.
func Of(c wire.Cluster, now time.Time) Findings {
	var f Findings
	Cluster(c, &f)
	own := c.Trouble // more detailed than what the node reports to its peers
	for _, m := range c.Members {
		Member(m, c.Commit, &f)
		Certificates(m, now, &f)
		if m.ID == c.NodeID && own != "" {
			m.Trouble = own
			m.TroubleCode = c.TroubleCode
			own = ""
		}
		if m.Trouble != "" {
			TroubleOf(m, &f)
		}
	}
	if own != "" {
		TroubleOf(wire.Member{ID: c.NodeID, Trouble: own, TroubleCode: c.TroubleCode, Invited: c.Invited}, &f)
	}
	RecentEvents(c.NodeID, c, &f)
	Backups(c.NodeID, c.Backups, &f)
	Files(c, &f)
	PeerPort(c, &f)
	return f
}

// Cluster checks the leader, the quorum, and the members' versions and clocks.
func Cluster(c wire.Cluster, f *Findings) {
	if len(c.Members) == 0 { // the node has not joined; its Trouble field explains why
		f.Bad(wire.FindingFail, "leader", c.NodeID, "this node does not belong to a cluster yet", "see the problem that this node reports; to check the cluster, pass one of its nodes with --endpoint")
		return
	}
	checkLeader(c, f)
	checkQuorum(c.Members, f)
	checkWrites(c.Members, f)
	checkPools(c, f)
	checkVersions(c, f)
	checkQueueOrder(c.Members, f)
	checkClocks(c.NodeID, c.Members, f)
	checkClusterTime(c, f)
}

// checkLeader checks that there is a leader.
func checkLeader(c wire.Cluster, f *Findings) {
	if c.LeaderID == "" {
		f.Bad(wire.FindingFail, "leader", "", "no leader is known: writes and linearizable reads are blocked",
			"more than half of the voters must be running and reach each other's peer ports: see the findings for each node")
		return
	}
	f.OK("leader", c.LeaderID, "leads in term %d", c.Term)
}

// checkQuorum checks how many more voters may fail.
func checkQuorum(members []wire.Member, f *Findings) {
	voters, healthy, waiting, certError := 0, 0, 0, false
	var missing []string
	var unready []wire.Member
	for _, m := range members {
		if m.Role != "voter" {
			continue
		}
		voters++
		switch {
		case !m.Healthy:
			missing = append(missing, m.ID)
		case fault.Code(m.TroubleCode).IsWaiting():
			missing, waiting = append(missing, m.ID), waiting+1
		default:
			healthy++
			if m.Unready != "" {
				unready = append(unready, m)
			}
		}
		certError = certError || hasCertificateError(m)
	}
	majority := voters/2 + 1
	found := fmt.Sprintf("%d of %d voters answer, a majority is %d", healthy, voters, majority)
	if waiting > 0 {
		found = fmt.Sprintf("%d of %d voters answer, but only %d may vote now, a majority is %d", healthy+waiting, voters, healthy, majority)
	}
	lost := slices.IndexFunc(members, func(m wire.Member) bool { return fault.Code(m.TroubleCode) == fault.MajorityLost })
	switch {
	case lost >= 0:
		f.Bad(wire.FindingFail, "quorum", "", found, "waiting does not help: see the finding for "+members[lost].ID+", which describes `treenode recover`")
	case healthy < majority && certError:
		f.Bad(wire.FindingFail, "quorum", "", found, "renew the certificates as the findings for each node describe: nothing is lost")
	case healthy < majority && waiting > 0:
		f.Bad(wire.FindingFail, "quorum", "", found, "see the findings for "+strings.Join(missing, ", ")+": they say what each node is waiting for")
	case healthy < majority:
		f.Bad(wire.FindingFail, "quorum", "", found,
			"bring back "+strings.Join(missing, ", ")+"; see the findings for each: nothing is lost. Only if their disks are lost for good, see docs/operating/backup.md, \"Most nodes are lost for good\"")
	case len(unready) > 0:
		checkReadyQuorum(found, healthy-majority, unready, missing, f)
	case voters == 1 && members[0].Invited:
		f.Bad(wire.FindingWarn, "quorum", "", "the cluster has only one voter, so it stops if that node fails", "add two nodes: for each, "+addNodeAdvice("NAME", "ADDRESS"))
	case voters == 1:
		f.Bad(wire.FindingWarn, "quorum", "", "the cluster has only one voter, so it stops if that node fails", "start two more nodes with --join")
	case voters%2 == 0 && healthy == voters:
		f.Bad(wire.FindingWarn, "quorum", "", fmt.Sprintf("%d voters tolerate no more failures than %d voters would", voters, voters-1), "add a voter or remove one")
	case healthy == majority:
		f.Bad(wire.FindingWarn, "quorum", "", found+": one more failure would stop the cluster",
			"bring back "+strings.Join(missing, ", ")+"; see its findings. If its machine is lost, see docs/operating/operations.md, \"Replace a node\"")
	default:
		f.OK("quorum", "", "%s: %d may fail", found, healthy-majority)
	}
}

// Member checks that a member is reachable, can serve, and keeps up with the commit index.
func Member(m wire.Member, commit uint64, f *Findings) {
	if m.Replaced != nil && !m.Healthy {
		f.Bad(wire.FindingWarn, "member", m.ID, "no answer from "+m.Peer+": "+Demotion(m),
			"if its machine is gone, do nothing, or remove it now: `treenode cluster remove "+m.ID+"`. Otherwise start it, and upgrade it if it runs an older version than the others: it then votes again")
		return
	}
	if hasCertificateError(m) {
		f.Bad(wire.FindingFail, "member", m.ID, "no connection to "+m.Peer+": "+m.Error, renewalAdvice(m))
		return
	}
	if !m.Healthy {
		start := "start the node on its machine (with systemd: `systemctl start treenode`)"
		if fault.Code(m.ErrorCode) != fault.ConnectionRefused { // the process may be hung and not stopped
			start = "if its machine is up, restart the node there (with systemd: `systemctl restart treenode`)"
		}
		found := "no answer from " + m.Peer + ": " + m.Error
		fix := start + ". If that does not help, see the problem that it reports, here or in its log (with systemd: journalctl -u treenode), and check the network to " + m.Peer
		if m.Demoted {
			found, fix = found+"; "+Demotion(m), fix+". If its machine is gone, remove it: `treenode cluster remove "+m.ID+"`"
		}
		f.Bad(wire.FindingFail, "member", m.ID, found, fix)
		return
	}
	if m.Demoted {
		f.Bad(wire.FindingWarn, "member", m.ID, "the node is reachable again, but has no vote yet", "the node votes again once it has caught up. If it runs an older version, upgrade it")
	}
	if m.Unready != "" {
		reportUnready(m, f)
	}
	switch {
	case m.Applied+maxLag < commit:
		f.Bad(wire.FindingWarn, "lag", m.ID, fmt.Sprintf("%d entries behind", commit-m.Applied),
			"if the lag does not shrink, the node's disk, CPU or network is slower than the others': run `treenode doctor --data-dir /var/lib/treenode` there")
	case m.Unready == "":
		f.OK("lag", m.ID, "applied to %d", m.Applied)
	}
}

// IsConnectionFailure reports whether a member is unreachable because no connection to its peer port
// came about, as opposed to a certificate or an identity that was rejected.
func IsConnectionFailure(m wire.Member) bool {
	code := fault.Code(m.ErrorCode)
	return !m.Healthy && (code == fault.ConnectionRefused || code == fault.Unreachable)
}

// Demotion describes why a member has lost its vote or its place, and what happens next. It returns ""
// for any other member.
func Demotion(m wire.Member) string {
	switch {
	case !m.Demoted && m.Replaced == nil:
		return ""
	case m.Replaced == nil:
		return "the node has no vote until it returns, and is not removed automatically"
	}
	by := ""
	if m.Replaced.By != "" {
		by = " by " + m.Replaced.By
	}
	minutes := int(max(1, (m.Replaced.RemovalInSeconds+59)/60))
	left := phrase.Count(minutes, "minute")
	if minutes > 90 {
		left = phrase.Count((minutes+30)/60, "hour")
	}
	return "it was replaced" + by + ", and will be removed in about " + left + " unless it returns"
}

// RecentEvents checks a node's events of the last day, its quarantined data, and what
// only that node knows: silent hosts, low memory and foreign clusters.
func RecentEvents(node string, c wire.Cluster, f *Findings) {
	checkHosts(c.SilentHosts, f)
	checkMemory(node, c, f)
	for _, o := range c.OtherClusters {
		f.Bad(wire.FindingFail, "clusters", node, "the node is configured to join cluster "+o.ClusterID+" at "+o.Peer+", but belongs to cluster "+c.ClusterID+": the two do not share claims",
			"find out which of the two your services use, and stop the nodes of the other (see docs/operating/troubleshooting.md, \"Two clusters\")")
	}
	if len(c.SetAside) > 0 {
		var causes []fault.Code
		for _, h := range c.Lately {
			if h.Kind == "damage" {
				causes = append(causes, fault.Parse(h.Code, h.What))
			}
		}
		found, fix := describeQuarantine(c.SetAside, causes)
		f.Bad(wire.FindingWarn, "damage", node, found, fix)
	}
	checkFlush(node, c, f)
	counts := map[string]int{}
	for _, h := range c.Lately {
		counts[h.Kind] += h.Count
		when := "at " + h.Last.UTC().Format("2006-01-02 15:04")
		if h.Count > 1 {
			when = fmt.Sprintf("%d times, last %s", h.Count, when)
		}
		switch h.Kind {
		case "failure":
			f.Bad(wire.FindingWarn, "lately", node, h.What+" ("+when+")", "the node recovered automatically. To prevent a recurrence: "+Remedy(h.Code, h.What))
		case "damage":
			f.Bad(wire.FindingWarn, "lately", node, h.What+" ("+when+")", Remedy(h.Code, h.What))
		case "silence": // a job that died is not a fault of the cluster
			if time.Since(h.Last) < time.Hour {
				f.OK("holds", node, "%s ended since %s because nobody renewed them", phrase.Count(h.Count, "claim"), h.First.UTC().Format("15:04 UTC"))
			}
		case "resignation":
			f.Bad(wire.FindingWarn, "lately", node, h.What+" ("+when+")", resignationRemedy)
		case "clock":
			f.Bad(wire.FindingWarn, "lately", node, h.What+" ("+when+")", "run chrony or systemd-timesyncd on all nodes")
		}
	}
	if elections := counts["election"]; elections > maxElectionsPerDay {
		f.Bad(wire.FindingWarn, "lately", node, phrase.Count(elections, "election")+" within a day", "look for an intermittently slow disk or network link: treenode top, treenode doctor --data-dir")
	} else if c.Lately != nil {
		f.OK("lately", node, "%s, %s within a day", phrase.Count(counts["start"], "start"), phrase.Count(elections, "election"))
	}
}

// DescribeQuarantine returns the finding and the fix for a node's quarantined directories, given
// the causes that it recorded. It does not blame the disk for a rollback to an old
// copy.
func DescribeQuarantine(directories, causes []string) (found, fix string) {
	codes := make([]fault.Code, len(causes))
	for i, cause := range causes {
		codes[i] = fault.Parse("", cause)
	}
	return describeQuarantine(directories, codes)
}

func describeQuarantine(directories []string, causes []fault.Code) (found, fix string) {
	rolledBack := slices.Contains(causes, fault.RolledBack)
	corrupt := slices.ContainsFunc(causes, func(cause fault.Code) bool { return cause != fault.RolledBack })
	names := strings.Join(directories, ", ")
	const remove = "remove these directories when you don't need them"
	switch {
	case corrupt:
		return "its data directory contains quarantined damaged data: " + names,
			"the node was rebuilt from the others; look at its disk (SMART, the kernel's log), then " + remove
	case rolledBack:
		return "an outdated copy of the node's data was restored, and is now quarantined in its data directory: " + names,
			"the node was rebuilt from the others, and its disk is fine; " + remove
	}
	return "its data directory contains quarantined data that was damaged or out of date: " + names,
		"the node was rebuilt from the others; if its log reports corruption, look at its disk (SMART, the kernel's log). Then " + remove
}
