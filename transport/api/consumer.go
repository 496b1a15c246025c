package api

import (
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// consumerFilter is what consumers are chosen by; what is empty does not restrict.
type consumerFilter struct{ project, user, kind, class, below string }

// consumerQuery are its parameters.
var consumerQuery = []string{"project", "user", "type", "resource_class", "limit", "after"}

func (c *call) consumerFilter() consumerFilter {
	return consumerFilter{
		c.query.Get("project"), c.query.Get("user"), c.query.Get("type"), c.query.Get("resource_class"), c.query.Get("below"),
	}
}

// consumersBy looks up what a filter names. What is told of those without an owner finds
// them, too.
func consumersBy(s *tree.State, f consumerFilter) (*tree.Choice, error) {
	told := func(given, unset string) []string {
		switch given {
		case "":
			return nil
		case unset:
			return []string{unset, ""}
		}
		return []string{given}
	}
	chosen := &tree.Choice{Class: f.class, Owned: tree.Owned{
		Projects: told(f.project, ownerUnknown), Users: told(f.user, ownerUnknown), Types: told(f.kind, typeDefault),
	}}
	if f.class != "" && !s.HasResourceClass(f.class) {
		return nil, reject(wire.CodeClassNotFound, "resource_class", "no resource class %q%s", excerpt(f.class), didYouMean(f.class, s.ClassRecords()))
	}
	if f.below != "" {
		top, err := providerUUID(s, "below", f.below)
		if err != nil {
			return nil, err
		}
		p, _ := s.Find(tree.ByUUID(top))
		chosen.In = p.Area()
	}
	return chosen, nil
}

// pageOfConsumers answers with a page of consumers, each with what it claims in the
// choice's area. Its cursor is the UUID of the last one, which orders them: it need not
// exist any more.
func (c *call) pageOfConsumers(view *fsm.View, chosen *tree.Choice) (answer, error) {
	limit, err := c.limit(wire.PageConsumersMax)
	if err != nil {
		return answer{}, err
	}
	after, refused := optionalUUID("after", c.query.Get("after"))
	if refused != nil {
		return answer{}, refused
	}
	found, more, err := collect(c.r.Context(), view.Tree.ConsumersAmong(chosen, after), limit, chosen.Holds)
	if err != nil {
		return answer{}, err
	}
	next := ""
	if more {
		next = found[len(found)-1].UUID().String()
	}
	there := anyProvider
	if chosen.In != nil {
		there = chosen.In.Has
	}
	show := func(one tree.Consumer) wire.Consumer { return showConsumerIn(view, one, there) }
	return list(stateOf(view), "consumers", found, show, next), nil
}

func (c *call) listConsumers() (answer, error) {
	view, err := c.view()
	if err != nil {
		return answer{}, err
	}
	chosen, err := consumersBy(view.Tree, c.consumerFilter())
	if err != nil {
		return answer{}, err
	}
	return c.pageOfConsumers(view, chosen)
}

// listClaims tells the claims on one provider.
func (c *call) listClaims() (answer, error) {
	view, p, err := c.provider()
	if err != nil {
		return answer{}, err
	}
	chosen, err := consumersBy(view.Tree, c.consumerFilter())
	if err != nil {
		return answer{}, err
	}
	chosen.In = p.Alone()
	return c.pageOfConsumers(view, chosen)
}

// consumerUUID is the consumer that the path names.
func (c *call) consumerUUID() (tree.UUID, error) {
	u, refused := parseUUID("uuid", c.r.PathValue("uuid"))
	if refused != nil {
		return u, refused
	}
	return u, nil
}

// getConsumer takes a consumer's name as well. Changes don't: a repeated one has to mean
// the same consumer, whoever has the name by then.
func (c *call) getConsumer() (answer, error) {
	view, err := c.view()
	if err != nil {
		return answer{}, err
	}
	u, ok := view.Tree.Named(tree.OfConsumer, c.r.PathValue("uuid"))
	if !ok {
		if u, err = c.consumerUUID(); err != nil {
			return answer{}, err
		}
	}
	found, ok := view.Tree.FindConsumer(u)
	if !ok {
		err := reject(wire.CodeConsumerNotFound, "uuid", "consumer %s has no allocations", u)
		err.Consumer = u.String()
		return answer{}, err
	}
	return answer{body: wire.ConsumerAnswer{State: stateOf(view), Consumer: showConsumerIn(view, found, anyProvider)}}, nil
}

func (c *call) putConsumer() (answer, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return answer{}, err
	}
	var body wire.PutConsumer
	if err := c.decode(&body); err != nil {
		return answer{}, err
	}
	if body.UUID != "" {
		if given, refused := parseUUID("uuid", body.UUID); refused != nil {
			return answer{}, refused
		} else if given != u {
			return answer{}, reject(wire.CodeInvalid, "uuid", "the body is about consumer %s, the path about %s", given, u)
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
	return c.mutate(t, ofConsumer)
}

func (c *call) deleteConsumer() (answer, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return answer{}, err
	}
	t := wire.Txn{Ops: []wire.Op{{Release: &wire.Release{Consumers: []string{u.String()}}}}}
	return c.mutate(t, func(e *wire.Error) *wire.Error {
		e = bare(e)
		e.Field = "uuid" // the one consumer there is
		return e
	})
}

func (c *call) claim() (answer, error) {
	var body wire.ClaimRequest
	if err := c.decode(&body); err != nil {
		return answer{}, err
	}
	switch {
	case body.Find != nil && body.Consumers != nil:
		return answer{}, reject(wire.CodeInvalid, "find", "the consumers of find are named in there, none beside it")
	case body.Find != nil:
		return c.findClaim(*body.Find)
	case body.Consumers == nil:
		return answer{}, reject(wire.CodeInvalid, "consumers", "the field is missing; a list is needed")
	}
	return c.do("", nil, wire.Op{Claim: &wire.Claim{Consumers: body.Consumers}})
}

func (c *call) reshape() (answer, error) {
	var body wire.Reshape
	if err := c.decode(&body); err != nil {
		return answer{}, err
	}
	return c.do("", nil, wire.Op{Reshape: &body})
}

func (c *call) transact() (answer, error) {
	var body wire.Txn
	if err := c.decode(&body); err != nil {
		return answer{}, err
	}
	return c.mutate(body, nil)
}
