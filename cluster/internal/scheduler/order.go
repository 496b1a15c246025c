package scheduler

import (
	"bytes"
	"cmp"

	"github.com/treenode/treenode/fsm/tree"
)

// Arrival is a place in the order of arrival.
type Arrival struct {
	Since tree.Time
	// ID orders equal times.
	ID tree.UUID
}

// Compare orders two arrivals.
func (a Arrival) Compare(o Arrival) int {
	return cmp.Or(cmp.Compare(a.Since, o.Since), bytes.Compare(a.ID[:], o.ID[:]))
}

// Compare orders two entries of a scheduler, as of the latest round.
func (e *Entry) Compare(o *Entry) int {
	return cmp.Or(cmp.Compare(e.group.user.gpuTime, o.group.user.gpuTime), e.arrival.Compare(o.arrival))
}

// skip drops the leading entries that rounds ignore.
func skip(entries []*Entry) []*Entry {
	for len(entries) > 0 && entries[0].Skip {
		entries = entries[1:]
	}
	return entries
}

// cursors is a heap of the remaining entries of each group, ordered by the first of them.
type cursors [][]*Entry

// Len implements heap.Interface.
func (c cursors) Len() int { return len(c) }

// Less implements heap.Interface.
func (c cursors) Less(i, j int) bool { return c[i][0].Compare(c[j][0]) < 0 }

// Swap implements heap.Interface.
func (c cursors) Swap(i, j int) { c[i], c[j] = c[j], c[i] }

// Push implements heap.Interface.
func (c *cursors) Push(x any) {
	entries, _ := x.([]*Entry)
	*c = append(*c, entries)
}

// Pop implements heap.Interface. Rounds have no use for the value.
func (c *cursors) Pop() any {
	*c = (*c)[:len(*c)-1]
	return nil
}
