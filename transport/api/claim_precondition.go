package api

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// maxFindPreconditions limits the preconditions of a search, which the queue may check in each round.
const maxFindPreconditions = 8

// parseFindPreconditions converts the preconditions of a search for the given consumers. Only conditions on
// other claims are allowed, because the leader searches on states with hypothetical claims, in which
// providers have other generations.
func parseFindPreconditions(given []wire.Precondition, consumers []tree.ConsumerClaim) ([]tree.Precondition, *wire.Error) {
	if len(given) > maxFindPreconditions {
		return nil, reject(wire.CodeInvalid, "find.preconditions", "a search can have at most %d preconditions", maxFindPreconditions)
	}
	var conditions []tree.Precondition
	for i, p := range given {
		field := fmt.Sprintf("find.preconditions[%d]", i)
		condition, err := convertPrecondition(p)
		if err != nil {
			return nil, prefixField(field, err)
		}
		if condition.Kind != tree.ConsumerGeneration && condition.Kind != tree.ConsumerHolder {
			return nil, reject(wire.CodeInvalid, field, "a search supports only the preconditions consumer_generation and consumer_holder")
		}
		if slices.ContainsFunc(consumers, func(c tree.ConsumerClaim) bool { return c.Consumer == condition.Consumer }) {
			return nil, reject(wire.CodeInvalid, field, "a precondition can't name a consumer that the search creates")
		}
		conditions = append(conditions, condition)
	}
	return conditions, nil
}

// authorizePreconditions rejects a search whose preconditions name a claim that the caller may not change,
// as the log would.
func (c *call) authorizePreconditions(s *tree.State, req *findRequest) *wire.Error {
	if len(req.conditions) == 0 || !c.caller().Confined() {
		return nil
	}
	for _, p := range req.conditions {
		if e := s.CheckClaim(c.caller(), p.Consumer); e != nil {
			return cmp.Or(c.confinedError(e), fromTree(e))
		}
	}
	return nil
}
