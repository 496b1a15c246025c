package main

import (
	"slices"

	"github.com/treenode/treenode/scripts/faults/check"
)

// deposers are the faults that depose the leader without killing it.
var deposers = []string{"pause-leader", "partition-leader", "hard-transfer", "far-pause-leader", "far-partition-leader"}

func (b *injection) deposes() bool { return slices.Contains(deposers, b.Fault) }

// countDeposed counts the linearizable reads between injection and recovery that were not served by
// the newest leader, which is the one with the highest term sampled so far.
func countDeposed(injections []*injection, samples []statusSample, ops []*check.Op, endpoints []string) {
	samples = slices.Clone(samples)
	slices.SortStableFunc(samples, func(a, b statusSample) int { return int(min(1, max(-1, a.At-b.At))) })
	newest := func(at int64) int {
		leader, term := -1, uint64(0)
		for _, l := range samples {
			if l.At > at {
				break
			}
			if l.State == "leader" && l.Term >= term {
				leader, term = l.Node, l.Term
			}
		}
		return leader
	}
	for _, b := range injections {
		b.OtherReads, b.FormerReads = 0, 0
		if !b.deposes() {
			continue
		}
		former := newest(b.Begin)
		for _, o := range ops {
			if o.Level != check.Linearizable || o.Outcome != check.OK || o.Node == "" || o.Return < b.Injected || o.Return > b.end() {
				continue
			}
			node := slices.Index(endpoints, o.Node)
			if node < 0 || node == newest(o.Return) {
				continue
			}
			b.OtherReads++
			if node == former {
				b.FormerReads++
			}
		}
	}
}
