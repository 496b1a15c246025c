package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// A job ends only after its last descendant. So a "treenode run" inside a job would wait forever
// for anything that the job holds. This file detects that.

// outerClaims returns what the jobs around this process hold together, by provider. It skips
// claims that it can't read: they have ended, or belong to another cluster.
func (r *runner) outerClaims(ctx context.Context) []devicelock.Claimed {
	var all []devicelock.Claimed
	for _, consumer := range r.Outer {
		details, err := r.client.DescribeClaim(ctx, consumer, "")
		if err != nil {
			continue
		}
		for _, claimed := range newClaimLocation(details).local {
			i := slices.IndexFunc(all, func(c devicelock.Claimed) bool { return c.UUID == claimed.UUID })
			if i < 0 {
				all = append(all, claimed)
				continue
			}
			for class, amount := range claimed.Amounts {
				all[i].Amounts[class] += amount
			}
		}
	}
	return all
}

func errNestedWait(what string) error {
	return fmt.Errorf("%w (%s). Run it without \"treenode run\" to use the job's devices", ErrNestedWait, what)
}

// checkNestedLock returns an error if a lock is busy because an enclosing job holds the device.
func (r *runner) checkNestedLock(ctx context.Context, busy []devicelock.Device) error {
	for _, claimed := range r.outerClaims(ctx) {
		device, ok := claimed.Device()
		if ok && slices.ContainsFunc(busy, func(d devicelock.Device) bool {
			return d.Provider == device.Provider && d.Amount+device.Amount > d.Capacity
		}) {
			return errNestedWait(claimed.Name)
		}
	}
	return nil
}

// checkNestedWait returns an error if a request can be met only after an enclosing job has ended.
// It uses dry runs, which need no more permission than claiming. The real request reports any other
// problem.
func (r *runner) checkNestedWait(ctx context.Context, request wire.FindClaim, outer []devicelock.Claimed) error {
	if len(outer) == 0 {
		return nil
	}
	request.Ticket, request.Consumers = "", nil
	dryRun := func(q wire.Question) *client.Error {
		request.Question, request.LeaseSeconds = q, wire.LeaseSecondsMin
		_, err := r.client.ClaimFound(client.WithDryRun(ctx), request)
		rejection, _ := errors.AsType[*client.Error](err)
		return rejection
	}
	var names []string
	totals := map[string]int64{}
	for _, claimed := range outer {
		names = append(names, claimed.Name)
		for class, amount := range claimed.Amounts {
			totals[class] += amount
		}
	}
	q := request.Question
	rejection := dryRun(q)
	if rejectsUsableOnly(q, rejection) {
		q.GPUs = nil
		rejection = dryRun(q)
	}
	switch {
	case rejection == nil:
		return nil
	case rejection.Limit != nil:
		limit := rejection.Limit
		if maxAmount := limit.Limit.Limit; limit.More <= maxAmount && limit.More+totals[limit.ResourceClass] > maxAmount {
			return errNestedWait(fmt.Sprintf("%s=%d, and the limit is %d", limit.ResourceClass, totals[limit.ResourceClass], maxAmount))
		}
		return nil
	case !fitsLater(rejection):
		return nil
	}
	rejection = dryRun(queryWithClaims(q, outer, true))
	if rejection != nil && rejection.Code == wire.CodeInvalid { // a member of the cluster is too old to avoid providers
		rejection = dryRun(queryWithClaims(q, outer, false))
	}
	if rejection == nil || rejection.Explanation == nil || rejection.Explanation.Cut || fitsLater(rejection) {
		return nil
	}
	// A device that is out of service can return while the enclosing jobs run. But avoided devices count as out
	// of service too, so ask for their amounts instead.
	if len(queryWithClaims(q, outer, true).Avoid) > len(q.Avoid) {
		sum := queryWithClaims(q, outer, false)
		if q.GPUs != nil {
			sameKind := *q.GPUs
			sameKind.Count = 0
			sum.GPUs = &sameKind
		}
		rejection = dryRun(sum)
	}
	switch {
	case rejection != nil && !rejection.IsRejected(): // a later check decides
	case rejection == nil || rejection.Explanation == nil || rejection.Explanation.OutOfService == 0:
		return errNestedWait(strings.Join(names, ", "))
	case !r.queue.toldOutOfService:
		r.queue.toldOutOfService = true
		r.warn("this command runs inside a job, and needs a device that is out of service; \"treenode status\" shows which")
	}
	return nil
}

// checkNestedAgain repeats checkNestedWait during the wait, because devices and limits change.
func (r *runner) checkNestedAgain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	if r.checkNestedWait(ctx, r.Request, r.outerClaims(ctx)) == nil {
		return nil
	}
	// The dry runs of one check may have seen different states, so confirm the result.
	return r.checkNestedWait(ctx, r.Request, r.outerClaims(ctx))
}

func isDevice(c devicelock.Claimed) bool {
	_, ok := c.Device()
	return ok
}

// bypassQueue claims free resources for a nested job, even if the queue has reserved them. It returns
// nil if nothing fits. It is for clusters that do not know wire.FindClaim.Within.
//
// A claim ahead in the queue may wait for an enclosing job's devices, and reserve the rest of the
// machine meanwhile. If the nested job waited for that claim, all three would deadlock. The job
// does wait for one poll first, so a claim that can be served still goes first.
func (r *runner) bypassQueue(ctx context.Context, request wire.FindClaim, o client.HoldOptions) (*client.Held, error) {
	request.Ticket, o.Wait, o.BypassQueue = "", 0, true
	held, err := r.client.Hold(ctx, request, o)
	if e, ok := errors.AsType[*client.Error](err); ok && !e.IsUnknown() {
		if reason, _ := e.Why(); reason == wire.ReasonReserved { // the role user cannot bypass the queue
			return nil, errNestedWait("the remaining resources are reserved for a claim that is waiting for the job to end")
		}
		return nil, nil //nolint:nilnil // the waiting request reports any lasting problem
	}
	return held, err
}

// fitsLater reports whether a rejected claim would fit once other claims are released.
func fitsLater(rejection *client.Error) bool {
	return rejection.Explanation != nil && rejection.Explanation.Taken > 0
}

// queryWithClaims returns a query that an empty machine satisfies only if it can hold q and claims at
// the same time. If avoid is set, the query excludes the providers that claims fill completely. Other
// claimed amounts are added to those of q, unless q may be met on another machine.
func queryWithClaims(q wire.Question, claims []devicelock.Claimed, avoid bool) wire.Question {
	q.Groups = slices.Clone(q.Groups)
	var amounts map[string]int64
	if i := slices.IndexFunc(q.Groups, func(g wire.Group) bool { return g.Name == "" }); i >= 0 && q.Below != "" {
		amounts = maps.Clone(q.Groups[i].Resources)
		q.Groups[i].Resources = amounts
	}
	for _, claimed := range claims {
		usedUp := true
		for class, inventory := range claimed.Inventories {
			// Ignore classes of named devices of which nothing is claimed, such as hardware IDs.
			usedUp = usedUp && (claimed.Amounts[class] >= inventory.Capacity || len(claimed.Resources[class]) > 0 && claimed.Amounts[class] == 0)
		}
		if device, ok := claimed.Device(); avoid && (ok && device.Amount >= device.Capacity || usedUp && amounts == nil) {
			q.Avoid = append(q.Avoid, claimed.UUID)
			continue
		}
		for class, amount := range claimed.Amounts {
			// Add the amounts only if max_unit cannot reject their sum. Otherwise the query could fail
			// although both claims fit separately.
			if inventory := claimed.Inventories[class]; amounts[class] > 0 && (inventory.MaxUnit >= inventory.Capacity || amount >= inventory.Capacity) {
				amounts[class] += amount
				if class == gpu.Class && q.GPUs != nil {
					q.GPUs = &wire.GPUs{} // drop the model filter: the total may span several models
				}
			}
		}
	}
	return q
}
