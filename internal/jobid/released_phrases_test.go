package jobid

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func TestCancellationKeepsItsReleasedPhrases(t *testing.T) {
	const released = "the waiting claim was canceled by ann"
	if got := CanceledMessage("ann"); got != released {
		t.Errorf("the message is %q, want %q", got, released)
	}
	job := &tree.Job{User: "ann", State: tree.JobCanceled, Reason: ReasonOfMessage(released)}
	if !IsCanceledReason(job.Reason) || !new(tree.State).CanceledByOwner(job) {
		t.Errorf("the reason is %q, want one that counts as a cancellation by the job's owner", job.Reason)
	}
}
