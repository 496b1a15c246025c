package runcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// A job ends only after its last descendant. So a "treenode run" inside a job would wait forever
// for anything that the job holds. This file detects that.

// outerConsumers returns the consumers of the jobs that this process runs in.
func outerConsumers() []string {
	if !cmdutil.IsJobVariable(cmdutil.ConsumerVariable) {
		return nil
	}
	all := strings.FieldsFunc(os.Getenv(cmdutil.OuterVariable)+","+os.Getenv(cmdutil.ConsumerVariable), func(r rune) bool { return r == ',' })
	slices.Sort(all)
	return slices.Compact(all)
}

// outerClaims returns what the jobs around this process hold together, by provider. It skips
// claims that it can't read: they have ended, or belong to another cluster.
func outerClaims(ctx context.Context, s *remote.Session) []devicelock.Claimed {
	var all []devicelock.Claimed
	for _, consumer := range outerConsumers() {
		details, err := s.DescribeClaim(ctx, consumer, "")
		if err != nil {
			continue
		}
		for _, claimed := range newClaimPlace(details).here {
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
	return fmt.Errorf("this command runs inside a job, and would wait forever for what that job holds (%s). Run it without \"treenode run\" to use the job's devices", what)
}

// refuseNestedLock returns an error if an enclosing job has all of a device whose lock is busy.
func (c *jobClaim) refuseNestedLock(ctx context.Context, busy []devicelock.Device) error {
	for _, claimed := range outerClaims(ctx, c.session) {
		device, ok := claimed.Device()
		if ok && slices.ContainsFunc(busy, func(d devicelock.Device) bool {
			return d.Provider == device.Provider && d.Amount+device.Amount > d.Capacity
		}) {
			return errNestedWait(claimed.Name)
		}
	}
	return nil
}

// refuseNestedWait returns an error if a request can only be met after an enclosing job has
// ended. It uses dry runs, which everybody who may claim can make. The real request reports any
// other problem.
func (c *jobClaim) refuseNestedWait(ctx context.Context, request wire.FindClaim, outer []devicelock.Claimed) error {
	if len(outer) == 0 {
		return nil
	}
	dryRun := func(q wire.Question) *client.Error {
		request.Question, request.LeaseSeconds = q, wire.LeaseSecondsMin
		_, err := c.session.Client.ClaimFound(client.WithDryRun(ctx), request)
		refused, _ := errors.AsType[*client.Error](err)
		return refused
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
	refused := dryRun(q)
	if rejectsUsableOnly(q, refused) {
		q.GPUs = nil
		refused = dryRun(q)
	}
	switch {
	case refused == nil:
		return nil
	case refused.Limit != nil:
		limit := refused.Limit
		if most := limit.Limit.Limit; limit.More <= most && limit.More+totals[limit.ResourceClass] > most {
			return errNestedWait(fmt.Sprintf("%s=%d of the project's limit of %d", limit.ResourceClass, totals[limit.ResourceClass], most))
		}
		return nil
	case !fitsLater(refused):
		return nil
	}
	refused = dryRun(besideClaims(q, outer, true))
	if refused != nil && refused.Code == wire.CodeInvalid { // a member of the cluster is too old to avoid providers
		refused = dryRun(besideClaims(q, outer, false))
	}
	if refused != nil && refused.Explanation != nil && !refused.Explanation.Cut && !fitsLater(refused) {
		return errNestedWait(strings.Join(names, ", "))
	}
	return nil
}

func isDevice(c devicelock.Claimed) bool {
	_, ok := c.Device()
	return ok
}

// bypassQueue claims what is free, even if it is reserved. It returns nil if there is no room.
//
// A claim ahead in the queue may wait for an enclosing job's devices, and reserve the rest of the
// machine meanwhile. If the nested job waited behind that claim, none of the three would ever end.
// It does wait for one poll first, so a claim that can be served still goes first.
func (w *roomWait) bypassQueue(ctx context.Context, request wire.FindClaim, o client.HoldOptions) (*client.Held, error) {
	request.Ticket, o.Wait, o.BypassQueue = "", 0, true
	held, err := w.job.session.Hold(ctx, request, o)
	if e, ok := errors.AsType[*client.Error](err); ok && !e.IsUnknown() {
		return nil, nil //nolint:nilnil // the waiting request reports any lasting problem
	}
	return held, err
}

// fitsLater reports whether a refused claim would fit once other claims are released.
func fitsLater(refused *client.Error) bool {
	return refused.Explanation != nil && refused.Explanation.Taken > 0
}

// besideClaims returns a question that an empty machine can meet only if it can meet q while the
// given claims last. If avoid is set, it avoids the providers that the claims use up. It adds the
// other amounts to those of q, unless q may be met on another machine.
func besideClaims(q wire.Question, claims []devicelock.Claimed, avoid bool) wire.Question {
	q.Groups = slices.Clone(q.Groups)
	var amounts map[string]int64
	if i := slices.IndexFunc(q.Groups, func(g wire.Group) bool { return g.Name == "" }); i >= 0 && q.Below != "" {
		amounts = maps.Clone(q.Groups[i].Resources)
		q.Groups[i].Resources = amounts
	}
	for _, claimed := range claims {
		usedUp := true
		for class, inventory := range claimed.Inventories {
			// Nobody claims a device's hardware ID.
			usedUp = usedUp && (claimed.Amounts[class] >= inventory.Capacity || len(claimed.Resources[class]) > 0 && claimed.Amounts[class] == 0)
		}
		if device, ok := claimed.Device(); avoid && (ok && device.Amount >= device.Capacity || usedUp && amounts == nil) {
			q.Avoid = append(q.Avoid, claimed.UUID)
			continue
		}
		for class, amount := range claimed.Amounts {
			// A sum above max_unit would be refused although the two claims fit.
			if inventory := claimed.Inventories[class]; amounts[class] > 0 && (inventory.MaxUnit >= inventory.Capacity || amount >= inventory.Capacity) {
				amounts[class] += amount
				if class == gpu.Class && q.GPUs != nil {
					q.GPUs = &wire.GPUs{} // the sum may be of several models
				}
			}
		}
	}
	return q
}
