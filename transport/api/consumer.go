package api

import (
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// consumerFilter selects consumers. Empty fields match everything.
type consumerFilter struct{ project, user, kind, class, below string }

// consumerParams are the query parameters of consumer lists.
var consumerParams = []string{"project", "user", "type", "resource_class", "limit", "after"}

func (c *call) consumerFilter() consumerFilter {
	return consumerFilter{
		c.query.Get("project"), c.query.Get("user"), c.query.Get("type"), c.query.Get("resource_class"), c.query.Get("below"),
	}
}

// resolveConsumerFilter resolves the names in f. The placeholders shown for a missing project, user or
// type also match consumers that have none.
func resolveConsumerFilter(s *tree.State, f consumerFilter) (*tree.Choice, error) {
	matching := func(value, unset string) []string {
		switch value {
		case "":
			return nil
		case unset:
			return []string{unset, ""}
		}
		return []string{value}
	}
	selection := &tree.Choice{Class: f.class, Owned: tree.Owned{
		Projects: matching(f.project, unknownOwner), Users: matching(f.user, unknownOwner), Types: matching(f.kind, defaultType),
	}}
	if f.class != "" && !s.HasResourceClass(f.class) {
		return nil, unknownTerm(wire.CodeClassNotFound, "resource_class", f.class, didYouMean(f.class, s.ClassRecords()))
	}
	if f.below != "" {
		top, err := providerUUID(s, "below", f.below)
		if err != nil {
			return nil, err
		}
		p, _ := s.Find(tree.ByUUID(top))
		selection.In = p.Area()
	}
	return selection, nil
}

// consumerPage returns a page of consumers, each with its allocations in the selected subtree.
// Consumers are ordered by UUID. The cursor is the last UUID, which need not exist any more.
func (c *call) consumerPage(view *fsm.View, selection *tree.Choice) (response, error) {
	limit, err := c.limitParam(wire.PageConsumersMax)
	if err != nil {
		return response{}, err
	}
	after, rejected := optionalUUID("after", c.query.Get("after"))
	if rejected != nil {
		return response{}, rejected
	}
	found, more, err := collect(c.r.Context(), view.Tree.ConsumersAmong(selection, after), limit, selection.Holds)
	if err != nil {
		return response{}, err
	}
	next := ""
	if more {
		next = found[len(found)-1].UUID().String()
	}
	include := anyProvider
	if selection.In != nil {
		include = selection.In.Has
	}
	show := func(item tree.Consumer) wire.Consumer { return showConsumerWithGrace(view, item, include) }
	return listResponse(stateOf(view), "consumers", found, show, next), nil
}

func (c *call) listConsumers() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	selection, err := resolveConsumerFilter(view.Tree, c.consumerFilter())
	if err != nil {
		return response{}, err
	}
	if c.action == policy.OwnHost {
		if top, ok := view.Tree.Find(tree.ParseRef(c.query.Get("below"))); !ok || !c.covers(top) {
			return response{}, notOwnHostError(c.out.identity.Host())
		}
	}
	return c.consumerPage(view, selection)
}

// listClaims lists the claims on one provider.
func (c *call) listClaims() (response, error) {
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	selection, err := resolveConsumerFilter(view.Tree, c.consumerFilter())
	if err != nil {
		return response{}, err
	}
	selection.In = p.Alone()
	return c.consumerPage(view, selection)
}

// consumerUUID parses the consumer UUID in the path.
func (c *call) consumerUUID() (tree.UUID, error) {
	u, rejected := parseUUID("uuid", c.r.PathValue("uuid"))
	if rejected != nil {
		return u, rejected
	}
	return u, nil
}

// getConsumer accepts a consumer's UUID or name. Mutations accept only UUIDs, because a retry must
// refer to the same consumer even if the name has moved to another.
func (c *call) getConsumer() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	u, ok := view.Tree.Named(tree.OfConsumer, c.r.PathValue("uuid"))
	if !ok {
		if u, err = c.consumerUUID(); err != nil {
			return response{}, err
		}
	}
	found, ok := view.Tree.FindConsumer(u)
	if !ok {
		err := reject(wire.CodeConsumerNotFound, "uuid", "consumer %s has no allocations", u)
		err.Consumer = u.String()
		return response{}, err
	}
	return response{body: wire.ConsumerAnswer{State: stateOf(view), Consumer: showConsumerWithGrace(view, found, anyProvider)}}, nil
}

func (c *call) putConsumer() (response, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return response{}, err
	}
	var body wire.PutConsumer
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.UUID != "" {
		if bodyID, rejected := parseUUID("uuid", body.UUID); rejected != nil {
			return response{}, rejected
		} else if bodyID != u {
			return response{}, reject(wire.CodeInvalid, "uuid", "the body names consumer %s, but the path names %s", bodyID, u)
		}
	}
	t := wire.Txn{Ops: []wire.Op{{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{
		UUID: u.String(), Project: body.Project, User: body.User, Type: body.Type, Allocations: body.Allocations,
	}}}}}}
	if generation := body.Generation.Value; generation != nil {
		t.Preconditions = []wire.Precondition{{
			ConsumerGeneration: &wire.ConsumerGeneration{Consumer: u.String(), Generation: *generation},
		}}
	}
	return c.mutate(t, stripConsumerPath)
}

func (c *call) deleteConsumer() (response, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return response{}, err
	}
	t := wire.Txn{Ops: []wire.Op{{Release: &wire.Release{Consumers: []string{u.String()}}}}}
	return c.mutate(t, func(e *wire.Error) *wire.Error {
		e = stripOpPath(e)
		e.Field = "uuid" // the consumer comes from the path
		return e
	})
}

func (c *call) claim() (response, error) {
	var body wire.ClaimRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	switch {
	case body.Find != nil && body.Consumers != nil:
		return response{}, reject(wire.CodeInvalid, "find", "\"find\" and \"consumers\" can't be combined; list the consumers inside \"find\"")
	case body.Find != nil:
		c.out.task.handOver()
		return c.findClaim(*body.Find)
	case body.Consumers == nil:
		return response{}, reject(wire.CodeInvalid, "consumers", "the field is missing; a list is needed")
	}
	return c.mutateOps("", nil, wire.Op{Claim: &wire.Claim{Consumers: body.Consumers}})
}

func (c *call) reshape() (response, error) {
	var body wire.Reshape
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutateOps("", nil, wire.Op{Reshape: &body})
}

func (c *call) transact() (response, error) {
	var body wire.Txn
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutate(body, nil)
}
