package bulkstop

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// renewalsPerLease is how often a job renews its lease, and can hear of a cancellation.
	renewalsPerLease = 3
	// watchDelay is how long a job on a timed claim may take to hear of a cancellation, and to report that it stops.
	watchDelay = 3 * time.Second
)

// Plan has the claims whose jobs obey a cancellation, in the order of their timeouts.
type Plan struct {
	// Requeue is as in wire.CancelRequest.
	Requeue bool

	s        *session.Session
	maxGrace time.Duration
	jobs     []job
	// probes are timed claims that may have a job; see Probe.
	probes []job
	// canceledAt is when Cancel has succeeded.
	canceledAt time.Time
}

// A job is a leased claim, or a timed claim on which "treenode run --claim" runs.
type job struct {
	claim wire.Consumer
	// timeout is how long after the cancellation the claim is released, even if the job has not stopped.
	timeout time.Duration
}

func (j *job) id() string    { return jobid.Of(j.claim.UUID) }
func (j *job) isTimed() bool { return j.claim.LeaseSeconds == 0 }

// NewPlan finds the jobs on some claims, and changes nothing. maxGrace is from MaxGrace.
func NewPlan(ctx context.Context, s *session.Session, claims []wire.Consumer, maxGrace time.Duration) (*Plan, error) {
	p := &Plan{s: s, maxGrace: maxGrace}
	for _, c := range claims {
		if !hasJob(&c) {
			continue
		}
		hold, _, err := s.HoldOf(ctx, c.UUID, "")
		if client.CodeOf(err) == wire.CodeConsumerNotFound {
			continue
		}
		if err != nil {
			return nil, err
		}
		p.jobs = append(p.jobs, job{claim: c, timeout: timeoutOf(&hold, s.Now(), maxGrace)})
	}
	p.sort()
	return p, nil
}

func (p *Plan) sort() {
	slices.SortStableFunc(p.jobs, func(a, b job) int { return cmp.Compare(a.timeout, b.timeout) })
}

// hasJob reports whether a job that obeys a cancellation runs on a claim. A leased claim that another program has made for
// itself has no such job.
func hasJob(c *wire.Consumer) bool {
	id, _ := tree.ParseUUID(c.UUID) // an invalid UUID is not marked as a job's
	claim := jobid.Claim{Consumer: id, Leased: c.LeaseSeconds != 0}
	if c.Details != nil {
		claim.PID = c.Details.PID
	}
	kind := claim.Kind()
	return kind.IsMarked() || (kind == jobid.Guest && c.Until != nil)
}

// timeoutOf returns how long a claim's job may take to hear of its cancellation, to stop, and to give the claim back.
func timeoutOf(h *wire.Hold, now time.Time, maxGrace time.Duration) time.Duration {
	if maxGrace == 0 {
		return 0
	}
	lease := time.Duration(h.LeaseSeconds) * time.Second
	delay, own := lease/renewalsPerLease+time.Second, unlimited
	switch {
	case lease == 0 && h.Until != nil: // the cluster does not know the grace period, which must fit into the claim
		delay, own = watchDelay, max(0, h.Until.Sub(now))
	case h.GraceSeconds != 0:
		own = time.Duration(h.GraceSeconds)*time.Second + lease
	}
	grace := min(own, maxGrace)
	if grace > unlimited-delay {
		return unlimited
	}
	return delay + grace
}

// Empty reports whether there is no job to stop, and no claim to probe.
func (p *Plan) Empty() bool { return len(p.jobs) == 0 && len(p.probes) == 0 }

// Has reports whether the plan covers a claim. The caller must release all others itself.
func (p *Plan) Has(consumer string) bool {
	return slices.ContainsFunc(p.jobs, func(j job) bool { return j.claim.UUID == consumer })
}

// String says how long it can take to stop the jobs. The plan must have at least one job.
func (p *Plan) String() string {
	jobs := phrase.Count(len(p.jobs), "job")
	switch slowest := &p.jobs[len(p.jobs)-1]; {
	case slowest.timeout == 0:
		return fmt.Sprintf("Stopping %s without a grace period.", jobs)
	case slowest.timeout == unlimited:
		return fmt.Sprintf("Stopping %s can take as long as the --grace of job %s, which the cluster does not know. This command's --grace shortens that.", jobs, slowest.id())
	case slowest.isTimed():
		return fmt.Sprintf("Stopping %s can take up to %s: the job on the timed claim %s gets its grace period, which the cluster does not know. This command's --grace shortens that.",
			jobs, render.Duration(slowest.timeout), slowest.id())
	default:
		return fmt.Sprintf("Stopping %s can take up to %s, for the grace period of job %s. This command's --grace shortens that.", jobs, render.Duration(slowest.timeout), slowest.id())
	}
}

// Announce prints how long it can take to stop the jobs, if there are any and the output is for people.
func (p *Plan) Announce() {
	if len(p.jobs) > 0 && p.s.Format == session.Formats[0] {
		p.s.StopProgress()
		render.Linef(p.s.Cmd.ErrOrStderr(), "%s", p)
	}
}
