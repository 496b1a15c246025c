package holds

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// bootAhead makes a new leader resume with a time that is ahead.
func (w *testCluster) bootAhead(by time.Duration) *node {
	w.start = w.start.Add(-by)
	w.append(fsm.EncodeResume(w.now()))
	n := w.join("a")
	w.elect(n)
	return n
}

// runJobs renews the claims every second for a while.
func (n *node) runJobs(d time.Duration, consumers ...tree.UUID) {
	n.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		if _, err := n.Renew(n.t.Context(), anyHolder(consumers)); err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestUncertainTimeEndsNoClaimInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		unused, finished, running := w.hold(timedHold(1, 10*time.Minute)), w.hold(timedHold(2, 10*time.Minute)), w.hold(timedHold(3, 10*time.Minute))
		a := w.bootAhead(8 * time.Hour)
		later := w.hold(timedHold(4, time.Minute))

		a.runJobs(6*time.Minute, finished, running, later)
		w.wantHeld("without a job", unused, false)
		w.wantHeld("made after the boot", later, false)
		w.wantHeld("with a job", finished, true)

		a.depose()
		b := w.join("b")
		w.elect(b)
		time.Sleep(15 * time.Second)
		b.runJobs(3*time.Minute, running)
		w.wantHeld("after its job", finished, false)
		w.wantHeld("after an election", running, true)

		b.runJobs(time.Minute, running)
		w.wantHeld("after its whole duration", running, false)
	})
}

// startLimitedJob makes a claim with a lease of ten seconds, for its user's longest duration of ten minutes.
func (w *testCluster) startLimitedJob() tree.UUID {
	job := tree.UUID{7}
	allocations := []tree.AllocationOf{{Provider: tree.ByName("farm"), Class: "PGPU", Amount: 1}}
	w.apply(tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: 600})
	w.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: job, Project: "lab", User: "ann", Allocations: allocations}}},
		tree.SetHold{Consumer: job, For: (10 * time.Minute).Microseconds(), Lease: 10})
	return job
}

func TestUncertainTimeMakesNoJobOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		job := w.startLimitedJob()
		a := w.bootAhead(8 * time.Hour)
		a.runJobs(10*time.Minute, job)
		w.wantHeld("within its user's longest duration", job, true)
		a.runJobs(2*time.Minute, job)
		w.wantHeld("beyond its user's longest duration", job, false)
	})
}

// The job is overdue however long the outage really was. It still gets as long as the outage, up to five minutes.
func TestOverdueJobGetsGraceAfterOutage(t *testing.T) {
	for outage, grace := range map[time.Duration]time.Duration{time.Minute: time.Minute, 8 * time.Hour: 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t)
			job := w.startLimitedJob()
			time.Sleep(12 * time.Minute)
			w.append(fsm.EncodeBatch(w.now(), nil))
			a := w.bootAhead(outage)
			a.runJobs(grace-2*time.Second, job)
			w.wantHeld(fmt.Sprintf("within the grace after %v", outage), job, true)
			a.runJobs(4*time.Second, job)
			w.wantHeld(fmt.Sprintf("beyond the grace after %v", outage), job, false)
		})
	}
}

// unknownTime is a node that has a clock, but does not know the cluster's time.
type unknownTime struct{ *node }

func (n unknownTime) Stamp() (tree.Time, error) { return n.now(), errors.New("the time is unknown") }

func TestOnlyLeasesEndWhileTheTimeIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		a.Others = unknownTime{a}
		timed, leased := w.hold(timedHold(1, 5*time.Second)), w.hold(leasedHold(2, 5))
		w.elect(a)
		time.Sleep(time.Minute)
		w.wantHeld("a timed claim", timed, true)
		w.wantHeld("a silent holder's claim", leased, false)
	})
}
