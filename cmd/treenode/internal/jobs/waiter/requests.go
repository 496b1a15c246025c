package waiter

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
)

// This file finds out whether the queue would reject new jobs.

// checkRequests checks one request of each shape.
func (a *admission) checkRequests(ctx context.Context) error {
	checked := map[string]bool{}
	for _, o := range a.Orders {
		shape := entryOf(o).shape
		if checked[shape] {
			continue
		}
		checked[shape] = true
		if err := a.checkRequest(ctx, o, shape); err != nil {
			return err
		}
	}
	return nil
}

// checkRequest returns the error with which the queue would reject a job. It skips the request if the queue has just
// accepted a job of the same shape, whose claim would have had the same result.
func (a *admission) checkRequest(ctx context.Context, o *Order, shape string) error {
	spec := o.spec()
	preview := lifecycle.Preview(ctx, a.client.Client, &spec)
	if _, tooLong := errors.AsType[*lifecycle.DurationError](preview); tooLong {
		return preview
	}
	isSingle := len(a.Orders) == 1 && !o.isGated() && o.FirstNeeds == nil // FirstNeeds is set by "treenode retry"
	if isSingle && o.Wait == 0 {
		a.awaitsQueue = true
		return a.checkRoom(ctx, o)
	}
	key := shape + " " + resultKey(preview)
	_, known := a.client.accepted.get(key)
	a.awaitsQueue = isSingle && !known
	isRounded := o.Job.Lease%time.Second != 0 // the preview has tried another lease
	if known && !isRounded {
		return nil
	}
	if preview != nil || isRounded {
		spec.Wait = -1 // what is free now says nothing about a job that enters the queue later
		if err := a.server.system.CheckRequest(ctx, a.client.Client, &spec); err != nil {
			return err
		}
	}
	a.client.accepted.put(key, true)
	return nil
}

// checkRoom returns an error unless a job that does not wait would get its claim now.
func (a *admission) checkRoom(ctx context.Context, o *Order) error {
	a.server.awaitTurns() // the user's earlier jobs come first
	avoided, err := a.server.newFleet(ctx, o, a.client).Avoided()
	if err != nil {
		return err
	}
	spec := o.spec()
	spec.Request.Question.Avoid = avoided
	return a.server.system.CheckRequest(ctx, a.client.Client, &spec)
}

// resultKey is the same for results of lifecycle.Preview that differ only in what is used at the moment.
func resultKey(err error) string {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return ""
	case e.Limit != nil:
		limit, _ := json.Marshal(e.Limit.Limit) // the value has been encoded before, so this cannot fail
		return string(limit)
	}
	return string(e.Code)
}
