package bulkstop

import (
	"context"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file waits for the canceled jobs to stop.

const (
	pollInterval = time.Second / 2
	// slowPoll is the duration from which a poll may have waited for an election or a restart.
	slowPoll = time.Second
	// reportGap is how long a job on a timed claim may go without a report, as after a change of leader.
	reportGap = 15 * time.Second
)

// stoppingJob is a job that Wait follows.
type stoppingJob struct {
	job
	// silence is how long the cluster has had no report from the jobs on a timed claim. It adds up only the pauses
	// between polls, because no job can report during an outage.
	silence time.Duration
	// mayHaveNewLeader is set if a poll has been slow since the last report. A new leader starts without reports.
	mayHaveNewLeader bool
}

// Wait returns when the claims of the canceled jobs are gone. It releases the claims whose timeout has passed. It returns
// these claims, because their programs may need a moment to notice the release.
func (p *Plan) Wait(ctx context.Context) (cutShort []wire.Consumer, _ error) {
	var left []*stoppingJob
	for _, j := range p.jobs {
		left = append(left, &stoppingJob{job: j})
	}
	for {
		var running []*stoppingJob
		for _, j := range left {
			// A leased claim ends by itself, and its timeout is no earlier than that of the jobs before it.
			if !j.isTimed() && len(running) > 0 {
				running = append(running, j)
				continue
			}
			stopped, err := p.hasStopped(ctx, j, left)
			if err != nil {
				return nil, err
			}
			switch {
			case stopped && !j.isTimed():
				continue
			case !stopped && time.Since(p.canceledAt) < j.timeout:
				running = append(running, j)
				continue
			case !stopped:
				cutShort = append(cutShort, j.claim)
			}
			if _, err := p.s.Release(ctx, j.claim.UUID); err != nil && client.CodeOf(err) != wire.CodeConsumerNotFound {
				return nil, err
			}
		}
		left = running
		if len(left) == 0 {
			return cutShort, nil
		}
		if !sleep.For(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

// hasStopped polls the cluster about one job. If the poll is slow, the reports of all jobs may have been lost.
func (p *Plan) hasStopped(ctx context.Context, j *stoppingJob, all []*stoppingJob) (bool, error) {
	began := time.Now()
	claim, err := p.s.Consumer(ctx, j.claim.UUID)
	var stops []wire.JobStop
	if err == nil && j.isTimed() {
		stops, err = p.s.Client.JobStops(ctx, j.claim.UUID)
	}
	if time.Since(began) >= slowPoll {
		for _, other := range all {
			other.mayHaveNewLeader = true
		}
	}
	if client.CodeOf(err) == wire.CodeConsumerNotFound {
		return true, nil
	}
	if err != nil || !j.isTimed() {
		return false, err
	}
	// A timed claim outlasts its jobs. Each job sends reports while it stops, and removes its PID unless it is killed.
	if len(stops) > 0 {
		j.silence, j.mayHaveNewLeader = 0, false
		return false, nil
	}
	j.silence += pollInterval
	if hasJob(&claim) || j.mayHaveNewLeader {
		return j.silence > reportGap, nil
	}
	return j.silence > watchDelay, nil
}
