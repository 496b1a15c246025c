package labsim

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
)

// This file counts the cases that the checks skip or judge less strictly. doc.go gives the reason for each.

// excuse is a reason for which a check leaves a case out, or accepts more results. Its text is a key of counts.
type excuse string

var allExcuses []excuse

func newExcuse(text string) excuse {
	allExcuses = append(allExcuses, excuse(text))
	return excuse(text)
}

var (
	excuseLossy         = newExcuse("a difference lasted while all links were slow")
	excuseBehindOthers  = newExcuse("backfill was bounded only by the latest end")
	excuseUnclaimedUse  = newExcuse("backfill was bounded by use without a claim")
	excuseUnqueued      = newExcuse("a request that fitted may have been refused for a waiting claim")
	excuseAnyMachine    = newExcuse("a waiting claim may have had its reservation on another machine")
	excuseAvoids        = newExcuse("a waiting claim may have avoided a machine or a device")
	excuseOffering      = newExcuse("a job's times did not count during its offer")
	excuseQueuedTwice   = newExcuse("a job may have been in the queue twice")
	excuseTicketUsedUp  = newExcuse("a job's claim was released while it had no waiter")
	excuseLeftByWaiter  = newExcuse("a --wait ended after the waiter had left the job")
	excuseCancelMissed  = newExcuse("a job could not learn of its cancellation")
	excuseEitherEnding  = newExcuse("a record could have one of several outcomes")
	excuseTriesOnce     = newExcuse("a job's one attempt to record its end may have failed")
	excuseOutcomeUndone = newExcuse("a restore may have undone an outcome")
	excuseWithoutLock   = newExcuse("a job was lost while it had a process without a lock")
	excuseNotCounted    = newExcuse("a command did not count for --max-running")
	excuseMayHaveFailed = newExcuse("a predecessor may have counted as failed for its record")
	excuseNewAccount    = newExcuse("a waiting claim's account had just changed")
	excuseUnknownOrder  = newExcuse("two waiting claims had no known order")
	excuseCloseTimes    = newExcuse("two times that decide a forecast were close")
	excuseTiedScores    = newExcuse("two scores that decide a forecast were tied")
	excuseSameRound     = newExcuse("a waiting claim's user may have got GPUs in the same round")
	excuseLargeJump     = newExcuse("the cluster's time may have jumped by over two seconds")
	excuseDisconnected  = newExcuse("a job may have learned late of its fence or its longest duration")
	excuseRefusedClaim  = newExcuse("a job found no room after it had refused a claim")
	excuseWatchFault    = newExcuse("a watch outlasted its rights during a fault")
	excuseAuditGap      = newExcuse("a gap of the audit widened the bounds of GPU-hours")
	excuseSameEntry     = newExcuse("a limit changed in the entry of a claim")
	excuseOtherChange   = newExcuse("something else changed beside a random transaction")
)

// excused counts an excuse if it applies, and returns applies.
func (l *lab) excused(e excuse, applies bool) bool {
	if applies {
		l.met[string(e)] = true
	}
	return applies
}

// subject is a kind of case that a check judges unless an excuse applies. Its text is a key of counts.
type subject string

var allSubjects []subject

func newSubject(text string) subject {
	allSubjects = append(allSubjects, subject(text))
	return subject(text)
}

var (
	subjectHours        = newSubject("GPU-hours")
	subjectWaitingClaim = newSubject("a waiting claim's start, reason and reservation")
	subjectOrder        = newSubject("the order of two waiting claims")
	subjectPassing      = newSubject("a claim that may pass a waiting claim")
	subjectForecast     = newSubject("an expected start that nothing disturbs")
	subjectEarlyStop    = newSubject("a stop at the end of a job's time")
	subjectLateStop     = newSubject("a running job with --for")
	subjectTimedClaim   = newSubject("the expiry of a timed claim")
	subjectLongest      = newSubject("a running job with a longest duration")
	subjectFence        = newSubject("the fence of a job with a GPU")
	subjectLimit        = newSubject("a new claim under a limit")
	subjectWaitOver     = newSubject("a request whose --wait is over")
	subjectCanceled     = newSubject("a canceled job that has not stopped")
	subjectOutcome      = newSubject("the record of a job that has ended")
	subjectMaxRunning   = newSubject("a start under --max-running")
	subjectWatch        = newSubject("a watch that has lost its rights")
	subjectTransaction  = newSubject("a random transaction")
)

func (s subject) judged() string { return string(s) + "/judged" }

// judges records that the subject has occurred in this history, and whether it was judged. It returns judged.
func (l *lab) judges(s subject, judged bool) bool {
	l.met[string(s)] = true
	if judged {
		l.met[s.judged()] = true
	}
	return judged
}

// manyHistories is a sample size. If at least that many histories have a subject, half of them must judge it.
const manyHistories = 100

// isRarelyJudged reports whether too few of the n histories with a subject have judged it. If n is below manyHistories, a
// shortfall counts only if chance would cause it less than once in a million runs, by Hoeffding's inequality.
func isRarelyJudged(judged, n int) bool {
	shortfall := float64(n)/2 - float64(judged)
	if n >= manyHistories {
		return shortfall > 0
	}
	return shortfall > math.Sqrt(float64(n)*math.Log(1e6)/2)
}

// summarizeExcuses prints in how many histories each excuse has applied and each subject was judged. It checks
// that the required subjects were judged often enough.
func summarizeExcuses(t *testing.T, total counts, required ...subject) {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, e := range allExcuses {
		fmt.Fprintf(w, "%d\t%s\n", total[string(e)], e)
	}
	must(w.Flush())
	t.Logf("in how many histories each excuse applied:\n%s", &b)
	b.Reset()
	for _, s := range allSubjects {
		judged, n := total[s.judged()], total[string(s)]
		fmt.Fprintf(w, "%d of %d\t%s\n", judged, n, s)
		if slices.Contains(required, s) && isRarelyJudged(judged, n) {
			t.Errorf("%s: judged in %d of the %d histories that have it, want half", s, judged, n)
		}
	}
	must(w.Flush())
	t.Logf("in how many of the histories that have it each subject was judged:\n%s", &b)
}

func TestIsRarelyJudged(t *testing.T) {
	for _, c := range []struct {
		judged, n int
		want      bool
	}{{0, 0, false}, {0, 27, false}, {0, 28, true}, {30, 99, false}, {20, 99, true}, {49, 100, true}, {50, 100, false}} {
		if got := isRarelyJudged(c.judged, c.n); got != c.want {
			t.Errorf("isRarelyJudged(%d, %d) = %t, want %t", c.judged, c.n, got, c.want)
		}
	}
}
