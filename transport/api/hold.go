package api

import (
	"cmp"
	"net/http"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

const second = 1_000_000 // in the state's microseconds

// holdRoutes are about claims that end by themselves.
func holdRoutes() []route {
	return []route{
		read("/v1/holds", wire.HoldsAnswer{}, (*call).listHolds, "project", "user", "limit", "after").orHolds(),
		read("/v1/consumers/{uuid}/hold", wire.HoldAnswer{}, (*call).getHold, "below", "endless").orHolds(),
		write(http.MethodPut, "/v1/consumers/{uuid}/hold", wire.HoldRequest{}, (*call).extendHold).orHolds(),
		{method: http.MethodPost, path: "/v1/holds/renew", body: wire.RenewRequest{}, answer: wire.RenewedHolds{}, serve: (*call).renewHolds, holds: true},
	}
}

// extendHold changes the end of a claim. One without an end keeps none: the state refuses it.
func (c *call) extendHold() (answer, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return answer{}, err
	}
	var body wire.HoldRequest
	if err := c.decode(&body); err != nil {
		return answer{}, err
	}
	if body == (wire.HoldRequest{}) {
		return answer{}, reject(wire.CodeInvalid, "for_seconds", "for_seconds or lease_seconds is needed")
	}
	return c.do("", nil, wire.Op{Hold: &wire.HoldConsumer{Consumer: u.String(), ForSeconds: body.ForSeconds, LeaseSeconds: body.LeaseSeconds}})
}

// getHold returns a claim by its consumer's UUID or name. It returns a claim without an end only
// if the query has endless=true.
func (c *call) getHold() (answer, error) {
	endless, err := c.flag("endless")
	if err != nil {
		return answer{}, err
	}
	view, err := c.view()
	if err != nil {
		return answer{}, err
	}
	ref := c.r.PathValue("uuid")
	u, named := view.Tree.Named(tree.OfConsumer, ref)
	if !named {
		u, _ = tree.ParseUUID(ref)
	}
	held, there := view.Tree.FindConsumer(u)
	if there && !endless {
		_, there = held.Hold()
	}
	switch {
	case c.action == policy.WriteHolds && (!there || !c.maySeeClaim(held)):
		return answer{}, forbidden(policy.ReadConsumers)
	case !there && endless:
		return answer{}, reject(wire.CodeConsumerNotFound, "uuid", "%s has no claim", excerpt(ref))
	case !there:
		return answer{}, reject(wire.CodeConsumerNotFound, "uuid", "%s has no claim that ends by itself", excerpt(ref))
	}
	among := anyProvider
	if below := c.query.Get("below"); below != "" {
		top, err := find(view, "below", below)
		if err != nil {
			return answer{}, err
		}
		among = top.Area().Has
	}
	resp := wire.HoldAnswer{
		State: stateOf(view), Hold: showHoldIn(view, held), Providers: []wire.Provider{}, Machines: map[string]string{},
		OtherUser: c.ofOtherUser(held), TokenExpires: c.out.identity.Expires,
	}
	show := showPresent(view.Tree.Service())
	for _, a := range held.Allocations() {
		id := a.Provider.UUID().String()
		if _, seen := resp.Machines[id]; seen {
			continue
		}
		resp.Machines[id] = machineOf(a.Provider).Name()
		if among(a.Provider) {
			resp.Providers = append(resp.Providers, show(a.Provider))
		}
	}
	return answer{body: resp}, nil
}

// maySeeClaim reports whether the caller may read a claim. A caller who only has
// policy.WriteHolds sees the holds of their project, and their own claims without an end.
func (c *call) maySeeClaim(claim tree.Consumer) bool {
	if c.action != policy.WriteHolds {
		return true
	}
	_, ends := claim.Hold()
	return claim.Project() == c.out.identity.Project && (ends || claim.User() == c.out.identity.User)
}

// ofOtherUser reports whether a claim names a user other than the caller. Without
// authentication, the caller's name means nothing.
func (c *call) ofOtherUser(claim tree.Consumer) bool {
	caller, user := c.out.identity, cmp.Or(claim.User(), ownerUnknown)
	return caller.Method != "noauth2" && caller.User != "" && user != ownerUnknown && user != caller.User
}

// machineOf returns the topmost provider at or above p that is marked as a machine, or the root
// if none is.
func machineOf(p tree.Provider) tree.Provider {
	machine := p.Root()
	for up, ok := p, true; ok; up, ok = up.Parent() {
		if up.HasTrait("COMPUTE_NODE") || up.HasTrait("CUSTOM_HOST") {
			machine = up
		}
	}
	return machine
}

// listHolds tells all that end, and those who may see no others the claims of their project.
func (c *call) listHolds() (answer, error) {
	project, user := c.query.Get("project"), c.query.Get("user")
	if own := c.out.identity.Project; c.action == policy.WriteHolds {
		if own == "" || project != "" && project != own {
			return answer{}, forbidden(policy.ReadConsumers)
		}
		project = own
	}
	limit, err := c.limit(wire.PageConsumersMax)
	if err != nil {
		return answer{}, err
	}
	after, refused := optionalUUID("after", c.query.Get("after"))
	if refused != nil {
		return answer{}, refused
	}
	view, err := c.view()
	if err != nil {
		return answer{}, err
	}
	all := func(yield func(wire.Hold) bool) {
		for consumer := range view.Tree.Holds(after) {
			held, there := view.Tree.FindConsumer(consumer)
			if there && !yield(showHoldIn(view, held)) {
				return
			}
		}
	}
	found, more, err := collect(c.r.Context(), all, limit, func(h wire.Hold) bool {
		return (project == "" || h.Project == project) && (user == "" || h.User == user)
	})
	if err != nil {
		return answer{}, err
	}
	next := ""
	if more {
		next = found[len(found)-1].Consumer
	}
	return list(stateOf(view), "holds", found, func(h wire.Hold) wire.Hold { return h }, next), nil
}

func showHold(c tree.Consumer) wire.Hold {
	shown := wire.Hold{Consumer: c.UUID().String(), Name: c.Name(), Allocations: showChosen(c)}
	shown.Project, shown.User, _ = shownOwner(c.Project(), c.User(), "")
	if h, ends := c.Hold(); ends {
		shown.Until, shown.LeaseSeconds, shown.Fence = untilOf(h), int64(h.Lease), h.Fence
	}
	return shown
}

// untilOf is when a hold ends; nil if no time is set.
func untilOf(h tree.Hold) *time.Time {
	if h.Until == 0 {
		return nil
	}
	until := timeOf(h.Until)
	return &until
}

func convertHold(o wire.HoldConsumer) (tree.Op, *wire.Error) {
	made, err := holdEnd(o.ForSeconds, o.LeaseSeconds)
	if err != nil {
		return nil, err
	}
	made.Consumer, err = optionalUUID("consumer", o.Consumer) // the state refuses none
	return made, err
}

// endOf is holdEnd for a claim whose providers the store chooses. Such a claim can't have both a
// lease and a time: it may wait in the queue, and a holder's time counts from when it starts.
func endOf(forSeconds, leaseSeconds int64) (tree.SetHold, *wire.Error) {
	if forSeconds != 0 && leaseSeconds != 0 {
		return tree.SetHold{}, reject(wire.CodeInvalid, "lease_seconds", "a claim ends at a time, or with its holder: not both")
	}
	return holdEnd(forSeconds, leaseSeconds)
}

// holdEnd converts the end of a claim to the state's units. With neither value, it has no end.
func holdEnd(forSeconds, leaseSeconds int64) (tree.SetHold, *wire.Error) {
	switch {
	case forSeconds < 0 || forSeconds > wire.ForSecondsMax:
		return tree.SetHold{}, reject(wire.CodeInvalid, "for_seconds", "%d; a claim may last from 1 second to 10 years", forSeconds)
	case leaseSeconds < 0 || leaseSeconds != 0 && leaseSeconds < wire.LeaseSecondsMin || leaseSeconds > wire.LeaseSecondsMax:
		return tree.SetHold{}, reject(wire.CodeInvalid, "lease_seconds", "%d; a lease is from %d to %d seconds", leaseSeconds, wire.LeaseSecondsMin, wire.LeaseSecondsMax)
	}
	return tree.SetHold{For: forSeconds * second, Lease: uint32(leaseSeconds)}, nil
}
