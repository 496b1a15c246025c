package notify

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm/tree"
)

// expectLongSilence checks that nothing is posted for longer than an event is remembered.
func (l *lab) expectLongSilence() {
	l.t.Helper()
	if got := l.pass(forgetAfter + 5*time.Minute); len(got) > 0 {
		l.t.Fatalf("got %q, want no message", got)
	}
}

const deadN2 = "Administrators: no response for 5 minutes from node `n2`. The cluster stops unless most of its voters run. See `treenode doctor`."

func TestDeadNodeIsReportedOnce(t *testing.T) {
	l := newLab(t)
	l.status.Followers = []cluster.Follower{{NodeID: "n2", Heard: true}, {NodeID: "n3", Heard: true}, {NodeID: "n3"}}
	for range 2 {
		l.status.Followers[0].Silent = deadAfter - time.Second
		l.expectLongSilence()
		l.status.Followers[0].Silent = deadAfter
		l.expect(deadN2)
		l.expectLongSilence()
	}
}

func TestNewLeaderReportsTheDeadOneButNoRestart(t *testing.T) {
	l := newLab(t)
	for _, restarting := range []string{"n2", "n3", "n2", "n2"} {
		l.status.Term++
		l.status.Followers = []cluster.Follower{{NodeID: restarting}}
		l.expect()
	}
	l.expect(deadN2)
}

func TestFollowerReportsItsDisk(t *testing.T) {
	l := newLab(t)
	l.status.State = "follower"
	message := func(state string) string {
		return "Administrators: the disk of node `n1` is " + state + ". Free some space, and see `treenode doctor --data-dir DIR` there."
	}
	setFree := func(mib uint64) { l.status.Disk.Space = cluster.Space{Free: mib << 20, Total: 1000 << 20} }
	setFree(150)
	l.expect()
	setFree(149)
	l.expect(message("nearly full: 149 MiB (14%) are free"))
	setFree(49)
	l.expect(message("nearly full: 49 MiB (4%) are free"))
	l.expectLongSilence()
	setFree(100)
	l.expectLongSilence()
	l.status.Disk.IsLow = true
	l.expect(message("full or read-only, so the node accepts no changes"))
}

func TestExpiringCertificate(t *testing.T) {
	l := newLab(t)
	ends := l.now.Add(30*24*time.Hour + 4*time.Minute)
	l.config.Certificates = func() []peer.Certificate {
		return []peer.Certificate{{Use: "api", Ends: ends.AddDate(1, 0, 0)}, {Use: "peer", Ends: ends}}
	}
	want := "Administrators: a certificate of node `n1` expires within 30 days, on " + ends.UTC().Format(time.DateOnly) + ". To renew it, see `treenode doctor`."
	l.expect()
	l.expect(want)
	l.expectLongSilence()
	l.Notifier = New(l.config) // a new leader must not take the certificate as reported
	l.expect(want)
}

func TestOwnCancellationIsNotReported(t *testing.T) {
	l := newLab(t)
	l.submit(1, "ann", "waits")
	running := l.submit(2, "ann", "runs")
	hold := l.start(running)
	l.submit(3, "bob", "other")
	l.apply(tree.CancelJobs{By: "ann", Jobs: []tree.JobID{1, 2, 3}}, tree.EndJob{Job: running, Consumer: hold.Consumer, State: tree.JobCanceled})
	l.expect("`bob`: job `other` has ended: canceled, `canceled by ann` (see `treenode logs 00000003`).")
}
