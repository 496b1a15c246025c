package placement

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/placement/jsontext"
	"github.com/treenode/treenode/transport/placement/schema"
)

// consumerOf finds a consumer by the text of its UUID.
func consumerOf(s *tree.State, text string) (tree.Consumer, bool) {
	u, ok := tree.ParseUUID(text)
	if !ok {
		return tree.Consumer{}, false
	}
	return s.FindConsumer(u)
}

func showAllocations(c *call) *failure {
	s, f := c.view()
	if f != nil {
		return f
	}
	allocations := jsontext.NewObject()
	body := jsontext.NewObject().Set("allocations", allocations)
	consumer, ok := consumerOf(s, c.variables.of("consumer"))
	if !ok {
		c.modified(0)
		return c.reply(http.StatusOK, body)
	}
	for _, a := range consumer.Allocations() {
		key := a.Provider.UUID().String()
		if !allocations.Has(key) {
			allocations.Set(key, jsontext.NewObject().Set("resources", jsontext.NewObject()).
				Set("generation", a.Provider.Generation()))
		}
		allocations.Object(key).Object("resources").Set(a.Class, a.Amount)
	}
	if c.version >= 12 {
		body.Set("project_id", consumer.Project()).Set("user_id", consumer.User())
	}
	if c.version >= 28 {
		body.Set("consumer_generation", consumer.Generation())
	}
	if c.version >= 38 {
		body.Set("consumer_type", typeOf(consumer.Type()))
	}
	c.modified(consumer.UpdatedAt())
	return c.reply(http.StatusOK, body)
}

func providerAllocations(c *call) *failure {
	_, p, f := c.provider()
	if f != nil {
		if f.status == http.StatusNotFound {
			f.message = "Resource provider '" + c.variables.of("uuid") + "' not found: " + f.message
		}
		return f
	}
	c.modified(0)
	answer := c.stream(0)
	defer answer.free()
	answer.text(`{"allocations": {`)
	first := true
	for consumer := range p.Claims(tree.UUID{}) {
		resources := jsontext.NewObject()
		for _, a := range consumer.Allocations() {
			if a.Provider.UUID() == p.UUID() {
				resources.Set(a.Class, a.Amount)
			}
		}
		one := jsontext.NewObject().Set("resources", resources)
		if c.version >= 28 {
			one.Set("consumer_generation", consumer.Generation())
		}
		if !first {
			answer.text(", ")
		}
		first = false
		answer.text(`"` + consumer.UUID().String() + `": `)
		if !answer.value(one) {
			break
		}
	}
	answer.text(`}, "resource_provider_generation": ` + strconv.FormatUint(p.Generation(), 10) + "}")
	return answer.end()
}

func putAllocations(c *call) *failure {
	text := c.variables.of("consumer")
	u, ok := tree.ParseUUID(text)
	if !ok {
		return badRequest("Malformed consumer_uuid: %s", text)
	}
	one, f := c.oneRequest(u)
	if f != nil {
		return f
	}
	return c.claim([]consumerRequest{one}, func(class string) *failure {
		return badRequest("Unable to allocate inventory for consumer %s: %s", text, noClass(class))
	})
}

// oneRequest reads the body of a PUT.
func (c *call) oneRequest(u tree.UUID) (consumerRequest, *failure) {
	if f := c.read(); f != nil {
		return consumerRequest{}, f
	}
	if c.version >= 12 {
		if one, ok := newClaimText(c).one(u); ok {
			return one, nil
		}
	}
	return c.oneRequestByParts(u)
}

// oneRequestByParts is the general way: parse, check, walk.
func (c *call) oneRequestByParts(u tree.UUID) (consumerRequest, *failure) {
	body, f := c.body(c.putAllocationsSchema())
	if f != nil {
		return consumerRequest{}, f
	}
	return c.consumerRequest(u, body), nil
}

func (c *call) putAllocationsSchema() *schema.Schema {
	switch {
	case c.version >= 38:
		return schema.PutAllocations38
	case c.version >= 34:
		return schema.PutAllocations34
	case c.version >= 28:
		return schema.PutAllocations28
	case c.version >= 12:
		return schema.PutAllocations12
	case c.version >= 8:
		return schema.PutAllocations8
	}
	return schema.PutAllocations0
}

func postAllocations(c *call) *failure {
	requests, f := c.manyRequests()
	if f != nil {
		return f
	}
	return c.claim(requests, func(class string) *failure {
		return badRequest("Unable to allocate inventory %s", noClass(class))
	})
}

// manyRequests reads the body of a POST.
func (c *call) manyRequests() ([]consumerRequest, *failure) {
	if f := c.read(); f != nil {
		return nil, f
	}
	if requests, ok := newClaimText(c).many(); ok {
		return requests, nil
	}
	return c.manyRequestsByParts()
}

// manyRequestsByParts is the general way.
func (c *call) manyRequestsByParts() ([]consumerRequest, *failure) {
	s := schema.PostAllocations13
	switch {
	case c.version >= 38:
		s = schema.PostAllocations38
	case c.version >= 34:
		s = schema.PostAllocations34
	case c.version >= 28:
		s = schema.PostAllocations28
	}
	body, f := c.body(s)
	if f != nil {
		return nil, f
	}
	return c.consumerRequests(body)
}

// claim writes the allocations of consumers, all or none.
func (c *call) claim(requests []consumerRequest, unknownClass func(string) *failure) *failure {
	s, f := c.view()
	if f != nil {
		return f
	}
	plan, f := c.plan(s, requests)
	if f != nil {
		return f
	}
	// Early on nothing is told but whether it may be proposed.
	if c.attempt != early || plan.tight {
		if f := checkClasses(s, plan.claims, unknownClass); f != nil {
			return f
		}
		if f := checkClaims(s, plan.claims, capacityOf, func(holding) bool { return false }); f != nil {
			return f
		}
	}
	if len(plan.claims) == 0 {
		return c.done(http.StatusNoContent)
	}
	txn := tree.Txn{Preconditions: plan.conditions, Ops: withoutEnd(s, plan.claims, tree.Claim{Consumers: plan.claims})}
	result, f := c.proposeBeyondLimits(txn, s.NumLimits() > 0)
	if f != nil {
		return f
	}
	if result.Refused != nil {
		return refusedClaim(result.Refused)
	}
	return c.done(http.StatusNoContent)
}

// withoutEnd is an operation that claims for consumers, and what takes the end of their claims
// away: whoever claims here relies on what it has until it is released. A leased claim that is
// written back unchanged keeps its lease, because it still belongs to its running holder.
func withoutEnd(s *tree.State, claims []tree.ConsumerClaim, op tree.Op) []tree.Op {
	ops := []tree.Op{op}
	for i := range claims {
		hold, ends := s.HoldOf(claims[i].Consumer)
		if ends && len(claims[i].Allocations) > 0 && (hold.Lease == 0 || !unchangedClaim(s, &claims[i])) {
			ops = append(ops, tree.SetHold{Consumer: claims[i].Consumer})
		}
	}
	return ops
}

// unchangedClaim reports whether a claim has the project and the allocations that its consumer
// has already.
func unchangedClaim(s *tree.State, claim *tree.ConsumerClaim) bool {
	current, ok := s.FindConsumer(claim.Consumer)
	if !ok || claim.Project != "" && claim.Project != current.Project() {
		return false
	}
	have := current.Allocations()
	return len(have) == len(claim.Allocations) && !slices.ContainsFunc(have, func(a tree.Allocation) bool {
		return !slices.Contains(claim.Allocations, tree.AllocationOf{Provider: tree.ByUUID(a.Provider.UUID()), Class: a.Class, Amount: a.Amount})
	})
}

// proposeBeyondLimits proposes a claim that counts for its project, and that no limit refuses:
// while Nova moves a server away from a host that died, the server has its resources twice. A
// claim says so only where there are limits, which programs without them can't read.
func (c *call) proposeBeyondLimits(txn tree.Txn, limits bool) (fsm.Result, *failure) {
	beyond := txn
	beyond.Preconditions = append(slices.Clip(txn.Preconditions), tree.Precondition{Kind: tree.BeyondLimits})
	if limits {
		return c.propose(beyond)
	}
	result, f := c.propose(txn)
	if f == nil && result.Refused != nil && result.Refused.Code == tree.CodeLimitExceeded { // there is one since
		return c.propose(beyond)
	}
	return result, f
}

func unableToAllocate(class, provider, would string) *failure {
	return conflict("Unable to allocate inventory: Unable to create allocation for '%s' on resource provider '%s'. The requested amount would %s.",
		class, provider, would)
}

// refusedClaim is a refusal that the state seen before did not predict.
func refusedClaim(e *tree.Error) *failure {
	_, class, _ := strings.Cut(e.Field, ".resources.")
	switch e.Code {
	case tree.CodeCapacityExceeded:
		return unableToAllocate(class, e.Provider, "exceed the capacity")
	case tree.CodeAmountInvalid:
		return unableToAllocate(class, e.Provider, "violate inventory constraints")
	case tree.CodeInventoryNotFound:
		return conflict("Unable to allocate inventory: Inventory for '%s' on resource provider '%s' invalid.", class, e.Provider)
	case tree.CodeProviderNotFound:
		return badRequest("Allocation for resource provider '%s' that does not exist.", e.Provider)
	default:
		return refusal(e)
	}
}

func deleteAllocations(c *call) *failure {
	text := c.variables.of("consumer")
	missing := notFound("No allocations for consumer '%s'", text)
	s, f := c.view()
	if f != nil {
		return f
	}
	consumer, ok := consumerOf(s, text)
	if !ok {
		return missing
	}
	result, f := c.propose(tree.Txn{Ops: []tree.Op{tree.Release{Consumers: []tree.UUID{consumer.UUID()}}}})
	if f != nil {
		return f
	}
	if e := result.Refused; e != nil {
		if e.Code == tree.CodeConsumerNotFound {
			return missing
		}
		return refusal(e) // the allocations are there still
	}
	return c.done(http.StatusNoContent)
}
