package check

import (
	"cmp"
	"slices"
)

// RuleWatch requires that watchers receive each change once and in order.
const RuleWatch Rule = "watch events differ"

// Position is a change's position in the log.
type Position struct {
	Index   uint64 `json:"index"`
	Command int    `json:"command"`
}

func (p Position) compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(p.Command, o.Command))
}

// Span is what a watcher received between two relists: all changes after From, up to To.
type Span struct {
	Watcher int        `json:"watcher"`
	From    uint64     `json:"from"`
	To      uint64     `json:"to"`
	Changes []Position `json:"changes"`
}

// WatchFindings compares each watcher's changes with the other watchers' and with the acknowledged writes.
func WatchFindings(ops []*Op, spans []Span) []Finding {
	c := &checker{found: map[Rule]int{}}
	var all []Position
	for _, s := range spans {
		for i, p := range s.Changes {
			outOfOrder := i > 0 && s.Changes[i-1].compare(p) >= 0
			if p.Index <= s.From || p.Index > s.To || outOfOrder {
				c.addFinding(RuleWatch, "watcher %d, from index %d to %d: change %v was duplicated or out of order", s.Watcher, s.From, s.To, p)
			}
		}
		all = append(all, s.Changes...)
	}
	slices.SortFunc(all, Position.compare)
	all = slices.Compact(all)
	received := map[uint64]int{}
	for _, p := range all {
		received[p.Index]++
	}
	written := map[uint64]int{}
	for _, o := range ops {
		if o.Written() && o.Outcome == OK && !o.Replayed {
			written[o.Index]++
		}
	}
	for _, s := range spans {
		for _, p := range all {
			if p.Index <= s.From || p.Index > s.To {
				continue
			}
			if _, found := slices.BinarySearchFunc(s.Changes, p, Position.compare); !found {
				c.addFinding(RuleWatch, "watcher %d, from index %d to %d: did not receive %v, but other watchers did", s.Watcher, s.From, s.To, p)
			}
		}
		for index, n := range written {
			if s.From < index && index <= s.To && received[index] < n {
				c.addFinding(RuleWatch, "watcher %d, from index %d to %d: received %d changes at index %d, %d were acknowledged", s.Watcher, s.From, s.To, received[index], index, n)
			}
		}
	}
	return c.verdict.Findings
}
