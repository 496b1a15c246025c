package api

import (
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func convertClaim(c wire.Claim) (tree.Op, *wire.Error) {
	claims, err := claimsOf(c.Consumers)
	return tree.Claim{Consumers: claims}, err
}

func convertRelease(r wire.Release) (tree.Op, *wire.Error) {
	converted := tree.Release{Consumers: make([]tree.UUID, len(r.Consumers))}
	for i, s := range r.Consumers {
		u, err := parseUUID(fmt.Sprintf("consumers[%d]", i), s)
		if err != nil {
			return nil, err
		}
		converted.Consumers[i] = u
	}
	return converted, nil
}

func convertReshape(r wire.Reshape) (tree.Op, *wire.Error) {
	var converted tree.Reshape
	for _, provider := range slices.Sorted(maps.Keys(r.Inventories)) {
		converted.Inventories = append(converted.Inventories, tree.ReshapeInventories{
			Provider: tree.ParseRef(provider), Inventories: inventoriesOf(r.Inventories[provider]),
		})
	}
	var err *wire.Error
	converted.Consumers, err = claimsOf(r.Consumers)
	return converted, err
}

// claimsOf converts claims. It flattens each allocation into one per resource class, sorted by class;
// wireAllocationIndex reverses the numbering.
func claimsOf(in []wire.ConsumerClaim) ([]tree.ConsumerClaim, *wire.Error) {
	claims := make([]tree.ConsumerClaim, len(in))
	for i, g := range in {
		u, err := parseUUID("uuid", g.UUID)
		if err != nil {
			return nil, prefixField(fmt.Sprintf("consumers[%d]", i), err)
		}
		claim := tree.ConsumerClaim{Consumer: u, Project: g.Project, User: g.User, Type: g.Type}
		amounts := 0
		for _, a := range g.Allocations {
			amounts += len(a.Resources)
		}
		if amounts > 0 {
			claim.Allocations = make([]tree.AllocationOf, 0, amounts)
		}
		for j, a := range g.Allocations {
			if len(a.Resources) == 0 {
				// Dropping an empty allocation could turn the claim into a release.
				return nil, reject(wire.CodeInvalid, fmt.Sprintf("consumers[%d].allocations[%d].resources", i, j),
					"at least one resource class is needed")
			}
			for _, class := range slices.Sorted(maps.Keys(a.Resources)) {
				claim.Allocations = append(claim.Allocations, tree.AllocationOf{
					Provider: tree.ParseRef(a.Provider), Class: class, Amount: a.Resources[class],
				})
			}
		}
		claims[i] = claim
	}
	return claims, nil
}

// wireAllocationIndex maps index j of the flattened allocations back to an index into c.Allocations.
func wireAllocationIndex(c wire.ConsumerClaim, j int) int {
	for i, a := range c.Allocations {
		if j -= len(a.Resources); j < 0 {
			return i
		}
	}
	return len(c.Allocations)
}
