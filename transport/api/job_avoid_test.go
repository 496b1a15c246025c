package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func TestFailingGPUIsAvoided(t *testing.T) {
	l := newJobLab(t)
	startOn := func(n tree.JobID, gpu string) {
		l.lease(submittedClaim(n), "box_NUMA0")
		spec := jobSpec(n, "lr")
		spec.Fields = spec.Fields.With(tree.FieldGPUs, gpu)
		l.apply(tree.StartJob{Job: spec, Consumer: submittedClaim(n), Machine: "box"})
	}
	wantAvoided := func(token, query, want string) {
		t.Helper()
		got := ""
		for _, a := range l.list(token, query).Avoided {
			got += fmt.Sprintf("%s/%s %s %d", a.User, a.Name, a.ProviderName, a.Failures)
		}
		if got != want {
			t.Errorf("got %q as avoided in %q for %s, want %q", got, query, token, want)
		}
	}
	for n := tree.JobID(1); n <= 3; n++ {
		startOn(n, "box_NUMA0")
		l.apply(endedJob(n, "lr", tree.JobFailed, 1), tree.Release{Consumers: []tree.UUID{submittedClaim(n)}})
	}
	l.apply(tree.SubmitJob{Job: jobSpec(5, "lr")})
	l.enqueue(5)
	wantAvoided("ann", "job=lr", "")
	startOn(4, "another GPU")
	wantAvoided("ann", "job=lr&state=failed&limit=1", "ann/lr box_NUMA0 3")
	wantAvoided("cy", "", "") // ended jobs are private
	if got := l.list("ann", "job=00000005").Jobs[0].Reason; !strings.Contains(got, "avoids box_NUMA0") {
		t.Errorf("got the reason %q, want that the job avoids box_NUMA0", got)
	}
	l.Clock = func(index uint64) tree.Time { return epoch + tree.Time(3600+index)*1e6 }
	l.apply(tree.CreateTrait{Trait: "CUSTOM_LATER"})
	wantAvoided("ann", "job=lr", "")
}

// A dismissed failure no longer counts, but a dismissed success still shows that its machine works.
func TestDismissalRemovesOnlyFailuresFromAStreak(t *testing.T) {
	const failed, done, timeout = tree.JobFailed, tree.JobDone, tree.JobTimeout
	for _, c := range []struct {
		third     tree.JobState
		dismissed []tree.JobID
		avoided   int
	}{{failed, []tree.JobID{3}, 1}, {failed, []tree.JobID{1, 3}, 0}, {done, []tree.JobID{3}, 0}, {timeout, []tree.JobID{3}, 0}} {
		l := newJobLab(t)
		for i, state := range []tree.JobState{failed, failed, c.third, failed} {
			n := tree.JobID(i + 1)
			l.start(n, "lr", "box_NUMA0")
			end := endedJob(n, "lr", state, 0)
			if state == failed {
				end.ExitCode = 1
			}
			l.apply(end, tree.Release{Consumers: []tree.UUID{submittedClaim(n)}})
		}
		l.start(5, "lr", "other")
		l.apply(tree.DismissJobs{Jobs: c.dismissed})
		if got := l.list("ann", "job=lr").Avoided; len(got) != c.avoided {
			t.Errorf("the third job is %v, and %v are dismissed: got %+v as avoided, want %d machines", c.third, c.dismissed, got, c.avoided)
		}
	}
}

func TestOutOfTouchJobCountsForMaxRunningUntilItsEnd(t *testing.T) {
	l := newJobLab(t)
	box, _ := l.View().Tree.Find(tree.ByName("box"))
	l.start(1, "lr", "box_NUMA0")
	deferred := jobSpec(2, "lr")
	deferred.MaxRunning = 1
	l.apply(tree.SubmitJob{Job: deferred}, tree.SetHold{Consumer: submittedClaim(1), Lease: 30, For: 600e6})
	l.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: box.UUID(), Every: 10, SilentSince: l.Now()}}})
	l.expire(submittedClaim(1))
	l.wantJobs("ann", "active=true", "1 running out of touch")
	if got := l.list("ann", "job=00000002").Jobs[0].Reason; !strings.Contains(got, "00000001 on box_NUMA0") {
		t.Errorf("got the reason %q, want that it names job 00000001 and its machine", got)
	}
	l.Clock = func(index uint64) tree.Time { return epoch + tree.Time(3600+index)*1e6 }
	l.apply(tree.CreateTrait{Trait: "CUSTOM_LATER"})
	l.wantJobs("ann", "active=true", "")
	l.wantJobs("ann", "state=running", "1 running out of touch")
}

func TestJobBelowItsMaxRunningIsOutOfTouchWithoutItsWaiter(t *testing.T) {
	l := newJobLab(t)
	l.start(1, "lr", "box_NUMA0")
	atLimit, belowLimit := jobSpec(2, "lr"), jobSpec(3, "lr")
	atLimit.MaxRunning, belowLimit.MaxRunning = 1, 2
	l.apply(tree.SubmitJob{Job: atLimit}, tree.SubmitJob{Job: belowLimit})
	l.Clock = func(index uint64) tree.Time { return epoch + tree.Time(10+index)*1e6 }
	l.apply(tree.CreateTrait{Trait: "CUSTOM_LATER"})
	for id, want := range map[string]string{"00000002": "at most 1 at once", "00000003": "out of touch"} {
		if got := l.list("ann", "job="+id).Jobs[0].Reason; !strings.HasPrefix(got, want) {
			t.Errorf("job %s has the reason %q, want %q", id, got, want)
		}
	}
}
