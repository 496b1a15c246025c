package api

import (
	"net/http"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// cordonRoutes take providers out of service and list outages.
func cordonRoutes() []route {
	put := writeRoute(http.MethodPut, providerPath+"/cordon", wire.CordonRequest{}, (*call).cordon)
	put.optionalBody = true
	return []route{
		readRoute("/v1/outages", wire.OutagesAnswer{}, (*call).listOutages, "limit", "after"),
		put,
		writeRoute(http.MethodDelete, providerPath+"/cordon", nil, (*call).uncordon),
	}
}

func (c *call) cordon() (response, error) {
	var body wire.CordonRequest
	if c.bodyBytes != nil {
		if err := c.decode(&body); err != nil {
			return response{}, err
		}
	}
	return c.mutateOps("", nil, wire.Op{Cordon: &wire.CordonProvider{Provider: c.providerRef(), Reason: body.Reason}})
}

func (c *call) uncordon() (response, error) {
	return c.mutateOps("", nil, wire.Op{Uncordon: &wire.UncordonProvider{Provider: c.providerRef()}})
}

// listOutages lists the providers that are themselves out of service: cordoned, disabled by Nova, or
// missing heartbeats.
func (c *call) listOutages() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	service := view.Tree.Service()
	return providerPageOf(c, view, "outages", service.Ended, anyProvider, func(p tree.Provider) wire.Outage { return *showOutage(service, p) })
}

func convertCordon(o wire.CordonProvider) (tree.Op, *wire.Error) {
	op := tree.CordonProvider{Provider: tree.ParseRef(o.Provider), Reason: o.Reason, By: o.By}
	switch {
	case o.Since != nil:
		op.Since = tree.Time(o.Since.UnixMicro())
		if op.Since <= 0 {
			return op, reject(wire.CodeInvalid, "since", "the time must not be before 1970")
		}
	case o.By != "":
		return op, reject(wire.CodeInvalid, "by", "\"by\" defaults to the caller, and can be set only together with \"since\"")
	}
	return op, nil
}

// setCordonAuthor records the caller as the author of each new cordon in ops.
func (c *call) setCordonAuthor(ops []tree.Op) {
	for i, op := range ops {
		if cordon, ok := op.(tree.CordonProvider); ok && cordon.Since == 0 {
			cordon.By = c.out.identity.User
			ops[i] = cordon
		}
	}
}

func showCordon(p tree.Provider) *wire.Cordon {
	c := p.Cordon()
	if c == nil {
		return nil
	}
	return &wire.Cordon{By: c.By, Since: timeOf(c.Since), Reason: c.Reason}
}

// showOutage returns why p is out of service, or nil if it is in service.
func showOutage(service tree.Service, p tree.Provider) *wire.Outage {
	cause, isOut := service.Outage(p)
	if !isOut {
		return nil
	}
	outage := &wire.Outage{Cause: wire.OutageDisabled, Provider: cause.Provider.UUID().String(), Name: cause.Provider.Name()}
	if cause.SilentSince != 0 {
		since := timeOf(cause.SilentSince)
		outage.Cause = wire.OutageSilent
		outage.Since = &since
	}
	if c := cause.Cordon; c != nil {
		since := timeOf(c.Since)
		outage.Cause = wire.OutageCordon
		outage.By = c.By
		outage.Since = &since
		outage.Reason = c.Reason
	}
	return outage
}

// outOfService returns the outages that affect the providers which ops claim explicitly or uncordon. It
// is best effort, because the change has already been applied: if the state can't be read in time,
// outages are omitted.
func (c *call) outOfService(ops []tree.Op, index uint64, dryRun bool) []wire.Outage {
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return nil
	}
	service := view.Tree.Service()
	var outages []wire.Outage
	add := func(p tree.Provider, exists bool) {
		if !exists {
			return
		}
		if o := showOutage(service, p); o != nil && !slices.ContainsFunc(outages, func(t wire.Outage) bool { return t.Provider == o.Provider }) {
			outages = append(outages, *o)
		}
	}
	for _, op := range ops {
		switch op := op.(type) {
		case tree.Claim:
			if service.Full() {
				continue
			}
			for _, consumer := range op.Consumers {
				for _, a := range consumer.Allocations {
					p, exists := view.Tree.Find(a.Provider)
					add(p, exists)
				}
			}
		case tree.UncordonProvider:
			if !dryRun { // read a state in which the cordon has been removed
				if view, err = c.s.node.Read(c.r.Context(), cluster.Session, index); err != nil {
					return outages
				}
				service = view.Tree.Service()
			}
			p, exists := view.Tree.Find(op.Provider)
			if dryRun && exists {
				p, exists = p.Parent()
			}
			add(p, exists)
		}
	}
	return outages
}

// outageIndex finds outages in many subtrees without walking those that have none.
type outageIndex struct {
	service tree.Service
	// affected holds the providers that are themselves out of service, and their ancestors.
	affected map[uint32]bool
}

func newOutageIndex(s *tree.State) outageIndex {
	o := outageIndex{s.Service(), map[uint32]bool{}}
	if o.service.Full() {
		return o
	}
	for p := range o.service.Ended(0) {
		for exists := true; exists && !o.affected[p.Number()]; p, exists = p.Parent() {
			o.affected[p.Number()] = true
		}
	}
	return o
}

// summarize describes the outages in a subtree, listed parents first. It returns nil if there are none.
func (o outageIndex) summarize(subtree []tree.Provider) *wire.OverviewOutage {
	if o.service.Full() {
		return nil
	}
	if outage := showOutage(o.service, subtree[0]); outage != nil {
		return &wire.OverviewOutage{Providers: int64(len(subtree)), Outage: *outage}
	}
	if !o.affected[subtree[0].Number()] {
		return nil
	}
	var partial wire.OverviewOutage
	for _, p := range subtree {
		if !o.service.Out(p) {
			continue
		}
		if partial.Providers++; partial.Providers == 1 {
			partial.Outage = *showOutage(o.service, p)
		}
	}
	return &partial
}

// heartbeatRoute receives heartbeats from host agents. It proposes nothing: the leader keeps heartbeats
// in memory.
func heartbeatRoute() route {
	return route{
		method: http.MethodPut, path: providerPath + "/heartbeat", body: wire.Heartbeat{}, response: wire.HeartbeatAnswer{}, serve: (*call).heartbeat,
	}
}

func (c *call) heartbeat() (response, error) {
	var body wire.Heartbeat
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.EverySeconds < 0 || body.EverySeconds > wire.HeartbeatSecondsMax {
		return response{}, reject(wire.CodeInvalid, "every_seconds", "every_seconds is %d; it must be from 0 to %d", body.EverySeconds, wire.HeartbeatSecondsMax)
	}
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	samples, err := parseSamples(view.Tree, p, body.Usage)
	if err != nil {
		return response{}, err
	}
	if err := c.s.node.Beat(c.r.Context(), cluster.Beat{Provider: p.UUID(), Every: uint32(body.EverySeconds)}); err != nil {
		return response{}, err
	}
	c.reportSamples(samples, c.callingAgent(p, uint32(body.EverySeconds)))
	resp := wire.HeartbeatAnswer{State: stateOf(view), OutOfService: showOutage(view.Tree.Service(), p), Watch: needsWatch(view.Tree, samples)}
	return response{body: resp}, nil
}
