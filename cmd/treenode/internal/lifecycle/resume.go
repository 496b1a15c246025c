package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/handover"
	"github.com/treenode/treenode/transport/wire"
)

// This file continues a submitted job whose waiter has died, at whatever step.
//
// In one cluster, the record decides: the store starts a job only once. A restored cluster may have forgotten a
// start, so there only a job without an unsettled offer waits on.

// ErrSuspended, as the cause of a submitted job's context, makes Run return without an outcome, so that a later call
// can resume the job. Events.Waiting is where a job has nothing to lose by that.
var ErrSuspended = errors.New("the job is suspended")

// resume does the work of Preparing for Spec.Resumed.
func (r *runner) resume(ctx context.Context) (State, error) {
	r.queue.accepted = true
	var unsettled error
	if r.Unsettled != nil {
		unsettled = r.settle(ctx)
	}
	code := client.CodeOf(unsettled)
	decided := unsettled == nil || code == wire.CodeConflict || code == wire.CodeConsumerNotFound
	switch {
	case !r.Recorded && unsettled == nil:
		return Waiting, nil
	case !r.Recorded, !decided && code != wire.CodeClusterMismatch:
		return Releasing, unrevoked(unsettled)
	}
	record, cluster, err := r.readRecord(ctx)
	switch {
	case err != nil:
		return "", err
	case record != nil && record.StartedAt != nil:
		return Releasing, nil
	case record != nil && record.Ended():
		return "", canceledError{errors.New(record.Reason)}
	case unsettled != nil && cluster != r.Unsettled.Cluster:
		return "", errRestoredWhileStarting
	case unsettled != nil && record == nil:
		return "", fmt.Errorf("its record is gone; %w", ErrMayHaveStarted)
	case record != nil:
		r.record.cluster = cluster
	}
	r.record.sent = true
	return Waiting, nil
}

// settle revokes Spec.Unsettled, and gives its claim back without giving up the job's place.
func (r *runner) settle(ctx context.Context) error {
	r.held = handover.Reopen(r.client, *r.Unsettled, r.Request.Ticket).(*client.Held) //nolint:errcheck // as documented
	if err := r.revoke(ctx, *r.Unsettled, false); err != nil {
		r.held = nil
		return err
	}
	if err := r.refuse(ctx, nil); err != nil && !r.Recorded {
		return err // somebody has released the claim; with a record, that tells
	}
	return nil
}

// readRecord returns the job's record, or nil, and the cluster that has responded. It outlasts an outage.
func (r *runner) readRecord(ctx context.Context) (*wire.Job, string, error) {
	for {
		list, err := r.client.Jobs(ctx, wire.JobQuery{JobSelection: wire.JobSelection{Jobs: []string{r.ID}}})
		switch code := client.CodeOf(err); {
		case err == nil:
			for i := range list.Jobs {
				if list.Jobs[i].ID == r.ID { // others have the ID as their name
					return &list.Jobs[i], handover.PinnedCluster(r.client), nil
				}
			}
			return nil, handover.PinnedCluster(r.client), nil
		case code == wire.CodeClusterMismatch:
			handover.FollowRestore(r.client)
		case !isOutage(err) && (code != wire.CodeUnauthenticated || r.FixedToken):
			return nil, "", err
		}
		if !Pause(ctx, minBackoff) {
			return nil, "", context.Cause(ctx)
		}
	}
}
