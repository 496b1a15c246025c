package api

import (
	"cmp"
	"net/http"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/internal/status"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

const microsPerSecond = 1_000_000 // the state measures time in microseconds

// holdRoutes manage holds: claims that expire.
func holdRoutes() []route {
	return []route{
		readRoute("/v1/holds", wire.HoldsAnswer{}, (*call).listHolds, "project", "user", "limit", "after").orHolds(),
		readRoute("/v1/consumers/{uuid}/hold", wire.HoldAnswer{}, (*call).getHold, "below", "endless").orHolds(),
		writeRoute(http.MethodPut, "/v1/consumers/{uuid}/hold", wire.HoldRequest{}, (*call).extendHold, wire.ParamHolder).orHolds(),
		writeRoute(http.MethodPost, "/v1/consumers/{uuid}/resume", nil, (*call).resumeHold, wire.ParamHolder).orJobs(),
		{method: http.MethodPost, path: "/v1/holds/renew", body: wire.RenewRequest{}, response: wire.RenewedHolds{}, serve: (*call).renewHolds, allowsHolds: true, allowsJobs: true},
	}
}

// extendHold changes when a hold expires. The state machine rejects it for a claim without an end.
func (c *call) extendHold() (response, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return response{}, err
	}
	var body wire.HoldRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body == (wire.HoldRequest{}) {
		return response{}, reject(wire.CodeInvalid, "for_seconds", "for_seconds or lease_seconds is needed")
	}
	holder, err := c.holderParam()
	if err != nil {
		return response{}, err
	}
	if body.KeepEnd {
		if body != (wire.HoldRequest{KeepEnd: true}) || holder != 0 {
			return response{}, reject(wire.CodeInvalid, "keep_end", "keep_end can't be combined with for_seconds, lease_seconds or a holder")
		}
		return c.mutateTreeOp(tree.WithdrawIdleNotice{Consumer: u, Restart: true})
	}
	txn := wire.Txn{Ops: []wire.Op{{Hold: &wire.HoldConsumer{Consumer: u.String(), ForSeconds: body.ForSeconds, LeaseSeconds: body.LeaseSeconds}}}}
	if holder != 0 {
		txn.Preconditions = []wire.Precondition{{ConsumerHolder: &wire.ConsumerHolder{Consumer: u.String(), Holder: holder}}}
	}
	return c.withDelays(u, body, func() (response, error) { return c.mutate(txn, stripOpPath) })
}

// getHold returns a claim by its consumer's UUID or name. It returns a claim without an end only
// if the query has endless=true.
func (c *call) getHold() (response, error) {
	endless, err := c.boolParam("endless")
	if err != nil {
		return response{}, err
	}
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	ref := c.r.PathValue("uuid")
	u, named := view.Tree.Named(tree.OfConsumer, ref)
	if !named {
		u, _ = tree.ParseUUID(ref)
	}
	consumer, exists := view.Tree.FindConsumer(u)
	if exists && !endless {
		_, exists = consumer.Hold()
	}
	switch {
	case c.caller().Confined() && (!exists || !c.maySeeClaim(consumer)):
		return response{}, forbidden(policy.ReadConsumers)
	case !exists && endless:
		return response{}, reject(wire.CodeConsumerNotFound, "uuid", "%s has no claim", excerpt(ref))
	case !exists:
		return response{}, reject(wire.CodeConsumerNotFound, "uuid", "%s has no claim with an expiry or a lease", excerpt(ref))
	}
	include := anyProvider
	if below := c.query.Get("below"); below != "" {
		top, err := findProvider(view, "below", below)
		if err != nil {
			return response{}, err
		}
		include = top.Area().Has
	}
	return response{body: c.describeHold(view, consumer, include)}, nil
}

// describeHold returns a claim with those of its providers that include selects.
func (c *call) describeHold(view *fsm.View, consumer tree.Consumer, include func(tree.Provider) bool) wire.HoldAnswer {
	resp := wire.HoldAnswer{
		State: stateOf(view), Hold: showHoldWithGrace(view, consumer), Providers: []wire.Provider{}, Machines: map[string]string{},
		OtherUser: c.ofOtherUser(consumer), TokenExpires: c.out.identity.Expires,
	}
	show := showProviderWithOutage(view.Tree.Service())
	for _, a := range consumer.Allocations() {
		id := a.Provider.UUID().String()
		if _, seen := resp.Machines[id]; seen {
			continue
		}
		resp.Machines[id] = machineOf(a.Provider).Name()
		if include(a.Provider) {
			resp.Providers = append(resp.Providers, show(a.Provider))
		}
	}
	resp.Unclaimed = status.UnclaimedBeside(view.Tree, consumer)
	if !c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "") {
		for i := range resp.Unclaimed { // keep what any user of the machine can see
			h := &resp.Unclaimed[i].Holder
			*h = wire.StatusHolder{PID: h.PID, Since: h.Since}
		}
	}
	return resp
}

// ofOtherUser reports whether a claim names a user other than the caller, or names none and is beyond the
// caller's rights. Without authentication, the caller's name means nothing.
func (c *call) ofOtherUser(claim tree.Consumer) bool {
	caller, user := c.out.identity, cmp.Or(claim.User(), unknownOwner)
	switch {
	case caller.Method == "noauth2" || caller.User == "":
		return false
	case user != unknownOwner:
		return user != caller.User
	}
	asMember := claim.Project() == caller.Project && c.s.policy.Allows(policy.WriteHolds, caller, "")
	return !asMember && !c.s.policy.Allows(policy.WriteConsumers, caller, "")
}

// machineOf returns the topmost provider at or above p that is marked as a machine, or the root
// if none is.
func machineOf(p tree.Provider) tree.Provider {
	machine := p.Root()
	for ancestor, ok := p, true; ok; ancestor, ok = ancestor.Parent() {
		if machinemark.IsMarked(ancestor.HasTrait) {
			machine = ancestor
		}
	}
	return machine
}

// listHolds lists holds. A confined caller sees only their own and their project's.
func (c *call) listHolds() (response, error) {
	project, user, caller := c.query.Get("project"), c.query.Get("user"), c.caller()
	if caller.Confined() && project != "" && project != caller.Project {
		return response{}, forbidden(policy.ReadConsumers)
	}
	limit, err := c.limitParam(wire.PageConsumersMax)
	if err != nil {
		return response{}, err
	}
	after, rejected := optionalUUID("after", c.query.Get("after"))
	if rejected != nil {
		return response{}, rejected
	}
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	all := func(yield func(wire.Hold) bool) {
		for consumer := range view.Tree.Holds(after) {
			consumer, exists := view.Tree.FindConsumer(consumer)
			if exists && c.maySeeClaim(consumer) && !yield(showHoldWithGrace(view, consumer)) {
				return
			}
		}
	}
	found, more, err := collect(c.r.Context(), all, limit, func(h wire.Hold) bool {
		return (project == "" || h.Project == project) && (user == "" || h.User == user)
	})
	if err != nil {
		return response{}, err
	}
	next := ""
	if more {
		next = found[len(found)-1].Consumer
	}
	if caller.Confined() {
		return response{body: wire.HoldsAnswer{State: stateOf(view), Holds: append([]wire.Hold{}, found...), Next: next, OnlyProject: caller.Project}}, nil
	}
	return listResponse(stateOf(view), "holds", found, func(h wire.Hold) wire.Hold { return h }, next), nil
}

func showHold(c tree.Consumer) wire.Hold {
	hold := wire.Hold{Consumer: c.UUID().String(), Name: c.Name(), Allocations: showChosen(c), Details: showDetails(c)}
	hold.Project, hold.User, _ = ownerOrDefault(c.Project(), c.User(), "")
	if h, ends := c.Hold(); ends {
		hold.Until = untilOf(h)
		hold.LeaseSeconds = int64(h.Lease)
		hold.GraceSeconds = int64(h.Grace)
		hold.Fence = h.Fence
		hold.IdleStopAt = untilOf(tree.Hold{Until: h.IdleStop})
		hold.Latest = untilOf(tree.Hold{Until: c.LatestStop()})
	}
	return hold
}

// untilOf returns when a hold expires, or nil if no time is set.
func untilOf(h tree.Hold) *time.Time {
	if h.Until == 0 {
		return nil
	}
	until := timeOf(h.Until)
	return &until
}

func convertHold(o wire.HoldConsumer) (tree.Op, *wire.Error) {
	converted, err := holdEnd(o.ForSeconds, o.LeaseSeconds)
	if err != nil {
		return nil, err
	}
	converted.Consumer, err = optionalUUID("consumer", o.Consumer) // package tree rejects a zero UUID
	return converted, err
}

// holdEnd converts the end of a claim to the state's units. With neither value, it has no end.
func holdEnd(forSeconds, leaseSeconds int64) (tree.SetHold, *wire.Error) {
	switch {
	case forSeconds < 0 || forSeconds > wire.ForSecondsMax:
		return tree.SetHold{}, reject(wire.CodeInvalid, "for_seconds", "the duration is %d seconds; a claim may last from 1 second to 10 years", forSeconds)
	case leaseSeconds != 0 && (leaseSeconds < wire.LeaseSecondsMin || leaseSeconds > wire.LeaseSecondsMax):
		return tree.SetHold{}, reject(wire.CodeInvalid, "lease_seconds", "the lease is %d seconds; it must be from %d to %d seconds", leaseSeconds, wire.LeaseSecondsMin, wire.LeaseSecondsMax)
	}
	return tree.SetHold{For: forSeconds * microsPerSecond, Lease: uint32(leaseSeconds)}, nil //nolint:gosec // checked above
}

// showConsumerWithGrace is like showConsumer, and adds the grace period that a claim gets after an
// outage.
func showConsumerWithGrace(view *fsm.View, c tree.Consumer, include func(tree.Provider) bool) wire.Consumer {
	consumer := showConsumer(c, include)
	consumer.GraceUntil = graceUntil(view, c)
	consumer.StopsAt, _ = status.EarlyStop(c)
	return consumer
}

// showHoldWithGrace is like showHold, and adds the grace period and the uncertainty that follow an outage.
func showHoldWithGrace(view *fsm.View, c tree.Consumer) wire.Hold {
	hold := showHold(c)
	hold.Holder = view.Tree.HolderOf(c.UUID())
	hold.CanceledBy = view.Tree.CanceledBy(c.UUID())
	hold.IdleReason = view.Tree.IdleReason(c.UUID())
	hold.GraceUntil = graceUntil(view, c)
	hold.StopsAt, hold.StopsWith = status.EarlyStop(c)
	hold.UncertainSeconds = (int64(view.Uncertainty(c)) + microsPerSecond - 1) / microsPerSecond
	return hold
}

func graceUntil(view *fsm.View, c tree.Consumer) *time.Time {
	h, _ := c.Hold()
	return untilOf(tree.Hold{Until: view.GraceUntil(h)})
}
