package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/runcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

func TestDismissedJobsStopCounting(t *testing.T) {
	s := newJobStore(t)
	s.end("b0000001", "bad", wire.JobDone, 0)
	s.expect("wait bad", 3, "*still counts*: treenode dismiss --state failed,timeout bad")
	s.expect("dismiss bad --state failed", 0, "dismissed 1 job")
	s.expect("wait bad", 124, "*job a0000003 *: treenode dismiss a0000003")
	s.expect("dismiss a0000003 a0000002 live typo", 0, `dismissed 1 job; 1 job had been dismissed before; 2 unfinished jobs will still count; you have no job named "typo"`)
	s.expect("wait bad", 0)
	s.expect("wait a0000002", 3, "*job a0000002 has failed*")
	s.expectListed("bad", "a0000002 failed, a0000003 timeout, b0000001 done")
	s.expect("dismiss bad", 0, "dismissed 1 job; 2 jobs had been dismissed before")
	s.expect("wait bad good", runcmd.ExitFailed, `*no job named "bad" counts*`)
	s.expect("dismiss 0000ffff", cmdutil.ExitRejected, `*"0000ffff"*`)
	s.expect("dismiss 20260131", 0, `you have no job named "20260131"`)
}

func TestJobsMarksDismissedJobs(t *testing.T) {
	s := newJobStore(t)
	for _, id := range []string{"b0000001", "b0000002", "b0000003", "b0000004", "b0000005", "b0000006"} { // enough for a group
		s.end(id, "sweep", wire.JobFailed, 1)
	}
	s.expect("dismiss b0000001 b0000002", 0, "dismissed 2 jobs")
	for args, want := range map[string]string{"jobs": "6 failed (2 dismissed)", "jobs sweep": "failed (dismissed)", "jobs b0000001": "failed (dismissed)"} {
		if got := succeed(t, s.Store, strings.Fields(args)...); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want it to have %q", args, got, want)
		}
	}
}

func TestDismissedRetryDoesNotReviveTheFirstAttempt(t *testing.T) {
	s := newJobStore(t)
	s.end("b0000001", "good", wire.JobFailed, 1)
	retry := s.spec("b0000002", "good")
	retry.RetryOf = "b0000001"
	s.submit(retry)
	s.end("b0000002", "good", wire.JobFailed, 2)
	s.expect("dismiss b0000002", 0, "dismissed 1 job")
	s.expect("wait good", 0)
}

func TestNameStillFailsAfterItsRetryWasWithdrawn(t *testing.T) {
	s := newJobStore(t)
	withdraw := func(id, retryOf string) {
		spec := s.spec(id, "good")
		spec.RetryOf = retryOf
		s.submit(spec)
		o := new(waiter.Order)
		o.Job.ID, o.RetryOf = id, retryOf
		o.Details = &wire.ConsumerDetails{Login: spec.Login}
		if err := waiter.Withdraw(t.Context(), s.client, []*waiter.Order{o}); err != nil {
			t.Fatal(err)
		}
	}
	withdraw("b0000001", "")
	s.expect("wait good", 0)
	s.end("b0000002", "good", wire.JobFailed, 1)
	withdraw("b0000003", "b0000002")
	s.expect("wait good", 123, "*b0000003*")
}

func TestWaitIgnoresDismissedJobsThatAreStopping(t *testing.T) {
	s := newJobStore(t)
	for _, id := range []string{"b0000001", "b0000002", "b0000003", "b0000004", "b0000005"} { // enough for a group
		s.end(id, "good", wire.JobDone, 0)
	}
	s.start("b0000006", "good")
	s.expect("cancel b0000006", 0, "stopping 1 running job")
	s.expect("dismiss good --state canceled", 0, "dismissed 1 job")
	s.expect("wait good --wait 1m", 0)
}

func TestLogsSkipsJobsOfEarlierSubmissions(t *testing.T) {
	s := newLocalJobStore(t)
	s.submit(s.spec("b0000001", "good"))
	writeTestFile(t, filepath.Join(s.dir, "a0000001"), "yesterday\n")
	writeTestFile(t, filepath.Join(s.dir, "b0000001"), "today\n")
	s.expect("logs good", 0, "today", "treenode: 2 jobs have this name; this is the log of b0000001")
}
