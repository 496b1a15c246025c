package dispatch

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

func TestWaitingRetryMovesWhenItsCopyIsRemoved(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		ssh := strings.Replace(fakeSSH, `"$IDENTITY"`, `"${IDENTITY%\}*}"',"Copies":true}'`, 1)
		writeFile(t, l.home+"/bin/ssh", ssh, 0o700)
		f := l.newJob("project")
		f.Job.Copy, f.Archive = &projectcopy.Copy{Project: f.Job.Dir}, l.home+"/bin/train"
		f.Init(t.Context(), []Machine{{Name: "gpu-1", UUID: localUUID}, {Name: "gpu-2", UUID: remoteUUID}})
		var said []string
		f.FollowAttempt(order.Attempt{Job: "0123abcd", Machine: "gpu-2"}, func(text string) { said = append(said, text) })
		f.RequireResults(t.Context(), Results{})
		l.waiting = append(l.waiting, f)
		wantAvoided := func(want ...string) {
			t.Helper()
			err := l.pass(2 * attemptInterval)
			if got, _ := f.Avoided(); err != nil || !slices.Equal(got, want) {
				t.Fatalf("got the avoided machines %q and error %v, want %q", got, err, want)
			}
		}
		wantAvoided(localUUID)
		writeFile(t, l.home+"/bin/ssh", strings.Replace(ssh, "{}", `{"LacksMarks":"0123abcd"}`, 1), 0o700)
		wantAvoided()
		if len(said) != 1 || !strings.Contains(said[0], "copy has been removed") {
			t.Errorf("got the messages %q, want one about the removed copy", said)
		}
	})
}
