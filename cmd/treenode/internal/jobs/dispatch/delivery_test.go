package dispatch

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

func TestSlowInheritanceDoesNotUseUpShortWait(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.newJob("project")
		m := &machine{}
		m.Name = "gpu-1"
		f.Job.Copy = &projectcopy.Copy{Suffix: "-a"}
		l.hosts.host(m.Name).deliveries[f.Job.Copy.Path()] = &delivery{began: time.Now().Add(-10 * time.Minute)}
		for wait, want := range map[time.Duration]bool{0: false, 5 * time.Minute: false, 24 * time.Hour: true, -1: true} {
			f.Wait = wait
			if got := f.deliveryProblem(m) != nil; got != want {
				t.Errorf("with a wait of %v, the job declines its claim: got %t, want %t", wait, got, want)
			}
		}
	})
}

func TestQueuedSuccessorGivesItsClaimBack(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.newJob("project")
		m := &machine{}
		m.Name = "gpu-1"
		f.Job.Copy, f.Wait = &projectcopy.Copy{Suffix: "-a"}, 5*time.Minute
		d := &delivery{began: time.Now().Add(-maxDeliveryWait)}
		l.hosts.host(m.Name).deliveries[f.Job.Copy.Path()] = d
		var replies bytes.Buffer
		for _, r := range []reply{{LacksCopy: true}, {Queued: new(true)}, {Queued: new(false)}, {}} {
			if err := send(&replies, r); err != nil {
				t.Fatal(err)
			}
		}
		_, closed := io.Pipe()
		if err := closed.Close(); err != nil { // sendCopy goes by the replies alone
			t.Fatal(err)
		}
		var declines []bool
		err := sendCopy(&connection{in: closed, messages: newScanner(&replies)}, request{}, &bytes.Buffer{}, func() {}, func(isQueued bool) {
			d.isQueued.Store(isQueued)
			declines = append(declines, f.deliveryProblem(m) != nil)
		})
		if want := []bool{true, false}; err != nil || !slices.Equal(declines, want) {
			t.Errorf("the job declines its claim during and after the wait: got %v and the error %v, want %v", declines, err, want)
		}
	})
}
