package stage

import (
	"fmt"
	"slices"
	"time"
)

// Wire describes how to shape traffic between nodes. The zero value changes nothing.
type Wire struct {
	// Nodes selects the nodes whose links are shaped, in both directions. Empty means all.
	Nodes []int
	// Pairs, if set, overrides Nodes and selects one-way links as {from, to}.
	Pairs [][2]int
	// Delay, plus or minus Jitter, is added to every packet. Packets on one link stay in order.
	Delay, Jitter time.Duration
	// Reorder is the percentage of packets delayed by up to HoldBack more, so that later ones overtake
	// them.
	Reorder  int
	HoldBack time.Duration
	// Duplicate is the percentage of packets delivered again, up to HoldBack later.
	Duplicate int
	// Loss is the percentage of packets dropped.
	Loss int
	// Rate limits a node's link to that many bits per second in each direction; 0 is unlimited. Up to
	// Queue bytes are buffered and the excess is dropped.
	Rate, Queue int
	// Seed seeds the random choices.
	Seed uint64
}

func (w *Wire) isZero() bool {
	return w.Delay == 0 && w.Jitter == 0 && w.Reorder == 0 && w.Duplicate == 0 && w.Loss == 0 && w.Rate == 0
}

// affects reports whether packets from one node to another are shaped.
func (w *Wire) affects(from, to int) bool {
	if len(w.Pairs) > 0 {
		return slices.Contains(w.Pairs, [2]int{from, to})
	}
	return len(w.Nodes) == 0 || slices.Contains(w.Nodes, from) || slices.Contains(w.Nodes, to)
}

func (w *Wire) check(nodes int) error {
	for _, percent := range []int{w.Reorder, w.Duplicate, w.Loss} {
		if percent < 0 || percent > 100 {
			return fmt.Errorf("wire: %d is not a percentage", percent)
		}
	}
	affected := slices.Clone(w.Nodes)
	for _, pair := range w.Pairs {
		affected = append(affected, pair[:]...)
	}
	for _, n := range affected {
		if n < 0 || n >= nodes {
			return fmt.Errorf("wire: there is no node %d", n)
		}
	}
	reorderWithoutHoldBack := w.Reorder > 0 && w.HoldBack == 0
	queueTooSmall := w.Rate > 0 && w.Queue < packetBytes
	switch {
	case w.Delay < 0 || w.Jitter < 0 || w.Jitter > w.Delay:
		return fmt.Errorf("wire: jitter of %v around a delay of %v", w.Jitter, w.Delay)
	case w.HoldBack < 0 || reorderWithoutHoldBack:
		return fmt.Errorf("wire: held back for %v", w.HoldBack)
	case w.Rate < 0 || queueTooSmall:
		return fmt.Errorf("wire: %d bits a second, with a buffer of %d bytes", w.Rate, w.Queue)
	}
	return nil
}

// Traffic counts shaped packets by outcome.
type Traffic struct {
	Sent, Delivered, Duplicated, Lost, Dropped int
	// Overtaken counts packets delivered after a later one on the same link, excluding duplicates.
	Overtaken int
	// Bytes counts delivered bytes.
	Bytes int
	// Mean and Longest are delivery latencies.
	Mean, Longest time.Duration
}

func (t Traffic) String() string {
	s := fmt.Sprintf("%d packets, %v each, %v the longest", t.Delivered, t.Mean.Round(time.Millisecond/10), t.Longest.Round(time.Millisecond))
	for _, c := range []struct {
		n    int
		what string
	}{{t.Overtaken, "overtaken"}, {t.Duplicated, "doubled"}, {t.Lost, "lost"}, {t.Dropped, "dropped"}} {
		if c.n > 0 {
			s += fmt.Sprintf(", %d %s", c.n, c.what)
		}
	}
	return s
}
