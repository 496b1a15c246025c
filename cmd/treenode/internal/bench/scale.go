package bench

import (
	"context"
	"fmt"

	"github.com/google/uuid"
)

const (
	// treeSize is the number of providers per tree in the scale workload.
	treeSize = 10
	// markEvery gives the trait and the aggregate to the root of every 100th tree, that is, to one
	// provider in 1,000.
	markEvery   = 100
	scaleLimit  = 100
	scaleClaims = 16
)

// scale shows how cost grows with size.
var scale = workload{
	name: "scale", optIn: true,
	description: fmt.Sprintf("PUT /allocations, and GET /allocation_candidates with a trait and an aggregate that 0.1%% of providers have, as the number of providers grows (%d per tree)", treeSize),
	rows: func(w *fixture, o Options) []row {
		aggregate := uuid.NewString()
		var all []row
		for _, size := range o.Sizes {
			grow := func(ctx context.Context) error {
				first := len(w.providers)
				w.grow(size, aggregate)
				return w.build(ctx, first)
			}
			claim := func(c *caller) (int, error) {
				i := c.random.IntN(len(w.providers)/treeSize)*treeSize + 1 + c.random.IntN(treeSize-1)
				return 1, w.claim(c, w.providers[i])
			}
			marked := size / treeSize / markEvery
			selective := w.candidateRow(fmt.Sprintf("scale-selective-%d", size), 1, func() query {
				return query{
					resources:   map[string]map[string]int{"1": {"VCPU": 1, "DISK": 1}},
					extraParams: fmt.Sprintf("&required1=%s&member_of1=%s&limit=%d", w.trait("MARK"), aggregate, scaleLimit),
					candidates:  min(marked, scaleLimit), providers: 1,
				}
			})
			all = append(all,
				row{name: fmt.Sprintf("scale-claim-%d@1", size), clients: 1, unit: "claims", prepare: grow, do: claim},
				row{name: fmt.Sprintf("scale-claim-%d@%d", size, scaleClaims), clients: scaleClaims, unit: "claims", do: claim},
				selective)
		}
		return all
	},
}

// grow adds trees until there are size providers. All providers have the claimed classes; only roots
// are marked.
func (w *fixture) grow(size int, aggregate string) {
	totals := map[string]int{"VCPU": hugeTotal, "MEMORY": hugeTotal, "DISK": hugeTotal}
	for len(w.providers)+treeSize <= size {
		tree := len(w.providers) / treeSize
		root := w.addRoot(fmt.Sprintf("host-%d", tree), totals)
		if tree%markEvery == 0 {
			root.traits, root.aggregates = []string{w.trait("MARK")}, []string{aggregate}
		}
		for i := range treeSize - 1 {
			w.addChild(root, fmt.Sprintf("host-%d-%d", tree, i), totals)
		}
	}
}
