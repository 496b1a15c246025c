package dispatch

import (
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
