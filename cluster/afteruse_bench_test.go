package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/google/uuid"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// BenchmarkReleaseWithRest measures durable releases of one address on one node, by 64 callers. The pool
// has a rest or none, and as many earlier releases as the name says, whose addresses are resting if it has one.
func BenchmarkReleaseWithRest(b *testing.B) {
	for _, earlier := range []int{1000, 100_000} {
		for _, afterUse := range []string{"", "1d"} {
			b.Run(fmt.Sprintf("earlier=%d/rest=%t", earlier, afterUse != ""), func(b *testing.B) {
				leader := leaderOf(b, start(b, 1, nil))
				ranges, err := idset.ParseRanges("10.0.0.0/8")
				if err != nil {
					b.Fatal(err)
				}
				pool := vcpu(ranges.Count())
				pool[0].Class, pool[0].IDs, pool[0].AfterUse = "IPV4_ADDRESS", ranges, afterUse
				leader.propose(command(b, tree.Populate{Providers: []tree.PopulateProvider{{UUID: tree.UUID(uuid.New()), Name: "net", Inventories: &pool}}}))
				consumers := make([]tree.UUID, earlier+b.N)
				for chunk := range slices.Chunk(consumers, 1000) {
					var claim tree.Claim
					for i := range chunk {
						chunk[i] = tree.UUID(uuid.New())
						claim.Consumers = append(claim.Consumers, tree.ConsumerClaim{
							Consumer: chunk[i], Allocations: []tree.AllocationOf{{Provider: tree.ByName("net"), Class: "IPV4_ADDRESS", Amount: 1}},
						})
					}
					leader.propose(command(b, claim))
				}
				for chunk := range slices.Chunk(consumers[b.N:], 1000) {
					leader.propose(command(b, tree.Release{Consumers: chunk}))
				}
				benchParallel(b, 64, func(i int64) error {
					id, err := uuid.NewV7()
					if err != nil {
						return err
					}
					release := tree.Release{Consumers: consumers[i-1 : i]}
					r, err := leader.Propose(context.Background(), fsm.Command{RequestID: tree.UUID(id), Txn: tree.Txn{Ops: []tree.Op{release}}})
					if err == nil && r.Refused != nil {
						err = r.Refused
					}
					return err
				})
			})
		}
	}
}
