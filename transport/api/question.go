package api

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/placement"
	"github.com/treenode/treenode/transport/wire"
)

// question reads the question of a body. One that is a query of the Placement API is
// taken apart, and keeps it as a sign that it is to be answered as there.
func (c *call) question() (wire.Question, error) {
	var q wire.Question
	if err := c.decode(&q); err != nil {
		return q, err
	}
	return wholeQuestion(q)
}

// wholeQuestion is a question without a query: that is taken apart.
func wholeQuestion(q wire.Question) (wire.Question, error) {
	if q.Query == "" {
		return q, nil
	}
	if q.Groups != nil || q.SameSubtree != nil || q.RootTraits != nil || q.RootForbidden != nil || q.Isolate {
		return q, reject(wire.CodeInvalid, "query", "a query says all: groups, same_subtree, isolate and traits of the root can't stand beside it")
	}
	return asPlacement(q)
}

// asPlacement is the question that its query asks, with what no query has.
func asPlacement(q wire.Question) (wire.Question, error) {
	asked, err := placement.Question(q.Query)
	if err != nil {
		return q, err
	}
	asked.Query, asked.Below, asked.InOne, asked.Prefer, asked.After = q.Query, q.Below, q.InOne, q.Prefer, q.After
	asked.Avoid = q.Avoid
	if q.Limit != 0 {
		asked.Limit = q.Limit
	}
	return asked, nil
}

// requestOf looks up what a question names. The order of classes is that of their
// names, so that equal questions get equal answers.
func requestOf(s *tree.State, q wire.Question) (*candidates.Request, error) {
	r := &candidates.Request{
		SameSubtree: q.SameSubtree, RootRequired: q.RootTraits, RootForbidden: q.RootForbidden, Nested: true,
		Options: candidates.Options{MaxSteps: placement.LimitsOf().SearchSteps},
	}
	r.Rules, r.InOne = rulesOf(q)
	if q.Isolate {
		r.Policy = candidates.Isolate
	}
	switch q.Prefer {
	case "":
	case "pack":
		r.Prefer = candidates.Pack
	case "spread":
		r.Prefer = candidates.Spread
	default:
		return nil, reject(wire.CodeInvalid, "prefer", "pack or spread is needed, not %q", excerpt(q.Prefer))
	}
	var err error
	if r.Below, err = providerUUID(s, "below", q.Below); err != nil {
		return nil, err
	}
	if r.Avoid, err = avoidedProviders(s, q.Avoid); err != nil {
		return nil, err
	}
	for i, g := range q.Groups {
		group, err := groupOf(s, g)
		if err != nil {
			var refused *wire.Error
			if errors.As(err, &refused) {
				return nil, within(fmt.Sprintf("groups[%d]", i), refused)
			}
			return nil, err
		}
		r.Groups = append(r.Groups, group)
	}
	return r, nil
}

// maxAvoid limits the providers that one question avoids.
const maxAvoid = 256

// avoidedProviders looks up the providers that a question avoids.
func avoidedProviders(s *tree.State, names []string) ([]tree.UUID, error) {
	switch {
	case len(names) > maxAvoid:
		return nil, reject(wire.CodeTooLarge, "avoid", "%d providers; at most %d can be avoided", len(names), maxAvoid)
	case len(names) > 0 && s.Rules() < tree.RulesFourth: // an older leader would reject the question
		return nil, reject(wire.CodeInvalid, "avoid", "providers can be avoided once all members of the cluster are upgraded")
	}
	var ids []tree.UUID
	for i, name := range names {
		id, err := providerUUID(s, fmt.Sprintf("avoid[%d]", i), name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// rulesOf tells by which rules a question is answered, and where all of it has to be.
func rulesOf(q wire.Question) (candidates.Rules, string) {
	whole := q.InOne == candidates.Machine || q.InOne == candidates.Tree
	switch {
	case q.Query != "" && whole:
		return candidates.PerClass, ""
	case q.Query != "":
		return candidates.PerClass, q.InOne
	case q.InOne == "" && !slices.ContainsFunc(q.Groups, func(g wire.Group) bool { return g.Name == "" }):
		// Programs of before there were machines may have meant several hosts of a rack.
		return candidates.OneMachineFirst, ""
	}
	return candidates.OneMachine, q.InOne
}

func groupOf(s *tree.State, g wire.Group) (candidates.Group, error) {
	group := candidates.Group{Suffix: g.Name, Forbidden: g.Forbidden}
	for _, class := range slices.Sorted(maps.Keys(g.Resources)) {
		group.Resources = append(group.Resources, candidates.Resource{Class: class, Amount: g.Resources[class]})
	}
	for _, trait := range g.Traits {
		group.Required = append(group.Required, []string{trait})
	}
	group.Required = append(group.Required, g.AnyTraits...)
	for i, name := range g.Aggregates {
		choice, err := namedAggregates(s, fmt.Sprintf("aggregates[%d]", i), []string{name})
		if err != nil {
			return group, err
		}
		group.MemberOf = append(group.MemberOf, choice)
	}
	for i, names := range g.AnyAggregates {
		choice, err := namedAggregates(s, fmt.Sprintf("any_aggregates[%d]", i), names)
		if err != nil {
			return group, err
		}
		group.MemberOf = append(group.MemberOf, choice)
	}
	var err error
	if group.NotMember, err = namedAggregates(s, "not_aggregates", g.NotAggregates); err != nil {
		return group, err
	}
	group.InTree, err = providerUUID(s, "in_tree", g.InTree)
	return group, err
}

// namedAggregates are aggregates by UUID or name.
func namedAggregates(s *tree.State, field string, names []string) ([]tree.UUID, error) {
	var all []tree.UUID
	for _, name := range names {
		a, ok := tree.ParseUUID(name)
		if !ok {
			a, ok = s.Named(tree.OfAggregate, name)
		}
		if !ok || a.IsZero() {
			return nil, reject(wire.CodeInvalid, field, "%q is neither the UUID nor the name of an aggregate", excerpt(name))
		}
		all = append(all, a)
	}
	return all, nil
}

// providerUUID is that of a provider by UUID or name; zero for an empty one.
func providerUUID(s *tree.State, field, name string) (tree.UUID, error) {
	if name == "" {
		return tree.UUID{}, nil
	}
	p, ok := s.Find(tree.ParseRef(name))
	if !ok {
		err := reject(wire.CodeProviderNotFound, field, "no provider %s", excerpt(name))
		err.Provider = excerpt(name)
		return tree.UUID{}, err
	}
	return p.UUID(), nil
}

// senseless is what the sender of a question is told that has no answer whatever there
// is: in the question's words, not the search's.
func senseless(s *tree.State, r *candidates.Request, err error) error {
	var e *candidates.Error
	if !errors.As(err, &e) {
		return err
	}
	field := e.Field
	var group, at int
	if n, _ := fmt.Sscanf(field, "groups[%d].resources[%d]", &group, &at); n == 2 {
		field = fmt.Sprintf("groups[%d].resources.%s", group, excerpt(r.Groups[group].Resources[at].Class))
	} else if n, _ := fmt.Sscanf(field, "groups[%d].required[%d]", &group, &at); n == 2 {
		field = fmt.Sprintf("groups[%d].traits", group)
	}
	switch e.Code {
	case candidates.CodeUnknownClass:
		return reject(wire.CodeClassNotFound, field, "no resource class %q%s", excerpt(e.Value), didYouMean(e.Value, s.ClassRecords()))
	case candidates.CodeUnknownTrait:
		meant := didYouMean(e.Value, s.TraitRecords())
		if meant == "" && !strings.Contains(field, "[") { // of a level, whose CUSTOM_ may be left out
			meant = didYouMean("CUSTOM_"+strings.ToUpper(e.Value), s.TraitRecords())
		}
		return reject(wire.CodeTraitNotFound, field, "no trait %q%s", excerpt(e.Value), meant)
	case candidates.CodeInvalid, candidates.CodeConsumerExists:
	}
	return reject(wire.CodeInvalid, strings.Replace(field, "root_required", "root_traits", 1), "%s", e.Message)
}
