package idle

import (
	"context"
	"slices"

	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/fsm/tree"
)

// This file chooses, among the idle claims, those whose ends the waiting claims need.

// needed returns those of the claims whose ends help a waiting claim, without any that the others make unnecessary.
// It prefers the first. After an error it returns none.
func (k *keeper) needed(ctx context.Context, s *tree.State, claims []*claim, demand waitqueue.Demand) []*claim {
	var stopping []tree.UUID
	for r := range s.CancellationRecords() {
		stopping = append(stopping, r.Consumer)
	}
	if len(claims) == 0 || !k.helps(ctx, stopping, idsOf(claims)) {
		return nil
	}
	needed := k.reduce(ctx, stopping, claims)
	// A person's own claim can make those of others look unnecessary for her submitted job, and then not count itself.
	tried := map[string]bool{}
	for _, c := range claims {
		if len(needed) > 0 || tried[c.person] || demand.Submitted[c.person] == 0 {
			continue
		}
		tried[c.person] = true
		ofOthers := slices.DeleteFunc(slices.Clone(claims), func(other *claim) bool { return other.person == c.person })
		needed = k.reduce(ctx, stopping, ofOthers)
	}
	return needed
}

// reduce drops claims, the last ones first, until the end of each helps besides those of the others and of stopping.
func (k *keeper) reduce(ctx context.Context, stopping []tree.UUID, claims []*claim) []*claim {
	for before := 0; len(claims) != before; {
		before = len(claims)
		for i := before - 1; i >= 0; i-- {
			others := slices.Delete(slices.Clone(claims), i, i+1)
			if !k.helps(ctx, slices.Concat(stopping, idsOf(others)), idsOf(claims[i:i+1])) {
				claims = others
			}
		}
	}
	return slices.Clone(claims)
}

// helps is like Helps, but an error spares the claims.
func (k *keeper) helps(ctx context.Context, ended, more []tree.UUID) bool {
	helps, err := k.Helps(ctx, ended, more)
	return helps && err == nil
}

func idsOf(claims []*claim) (ids []tree.UUID) {
	for _, c := range claims {
		ids = append(ids, c.id)
	}
	return ids
}
