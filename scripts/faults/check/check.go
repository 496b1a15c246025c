package check

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// Rule names a guarantee of the store.
type Rule string

// The rules that a history can violate.
const (
	RuleLost           Rule = "acknowledged change lost"
	RuleTwice          Rule = "change applied twice or never requested"
	RuleStale          Rule = "stale linearizable read"
	RuleSession        Rule = "session read older than requested"
	RuleIndex          Rule = "index and revision contradict each other"
	RuleCapacity       Rule = "over capacity"
	RuleHalf           Rule = "partial transaction"
	RuleIDTwice        Rule = "id held twice, or missing"
	RuleIDKept         Rule = "claim lost an id"
	RuleRefusal        Rule = "unexpected rejection"
	RuleLinearizable   Rule = "not linearizable"
	maxFindingsPerRule      = 3
)

// Finding is a violation of a rule.
type Finding struct {
	Rule Rule   `json:"rule"`
	Text string `json:"text"`
}

// Verdict is the result of checking one history.
type Verdict struct {
	Findings []Finding `json:"findings,omitempty"`
	// Undecided is set if the search for a linearization timed out. The history then neither passes nor
	// fails.
	Undecided bool `json:"undecided,omitempty"`
	// Operations is the number of operations checked; Unknown counts those with an unknown outcome.
	Operations int `json:"operations"`
	Unknown    int `json:"unknown"`
	// Earlier counts stale and session reads of a state from before the history, which cannot be
	// checked.
	Earlier int           `json:"earlier"`
	Took    time.Duration `json:"took_nanos"`
}

// Good reports whether the history passed every check.
func (v *Verdict) Good() bool { return len(v.Findings) == 0 && !v.Undecided }

// Check checks every rule. If the search for a linearization exceeds timeout, the verdict is undecided.
func Check(h *History, timeout time.Duration) Verdict {
	begin := time.Now()
	c := &checker{found: map[Rule]int{}}
	h = c.dropEarlierReads(h)
	c.h, c.owners = h, ownersOf(h)
	c.verdict.Operations = len(h.Ops)
	for _, o := range h.Ops {
		if o.Outcome == Unknown {
			c.verdict.Unknown++
		}
	}
	c.checkRevisions()
	c.checkRealTime()
	c.checkSessions()
	c.checkIndexes()
	c.checkReads()
	c.checkIDs()
	c.checkRejections()
	switch result, text := linearizable(h, c.owners, timeout); result {
	case porcupine.Ok:
	case porcupine.Illegal:
		c.addFinding(RuleLinearizable, "%s", text)
	case porcupine.Unknown:
		c.verdict.Undecided = true
	}
	c.verdict.Took = time.Since(begin)
	return c.verdict
}

// dropEarlierReads removes reads of a state from before the history. Only stale and session reads may
// return such a state.
func (c *checker) dropEarlierReads(h *History) *History {
	kept := &History{Initial: h.Initial}
	for _, o := range h.Ops {
		if o.Kind.Reads() && !floating(o) && o.Outcome == OK && o.Revision < h.Initial.Revision {
			c.verdict.Earlier++
			if o.Level == Linearizable {
				c.addFinding(RuleStale, "a linearizable read shows revision %d, and the history began at %d:\n  %s", o.Revision, h.Initial.Revision, o)
			}
			if o.Level == Session && o.Index < o.MinIndex {
				c.addFinding(RuleSession, "index %d was requested:\n  %s", o.MinIndex, o)
			}
			continue
		}
		kept.Ops = append(kept.Ops, o)
	}
	return kept
}

type checker struct {
	h       *History
	owners  *owners
	found   map[Rule]int
	verdict Verdict
}

// addFinding records a finding, up to maxFindingsPerRule for each rule.
func (c *checker) addFinding(rule Rule, format string, args ...any) {
	c.found[rule]++
	if c.found[rule] <= maxFindingsPerRule {
		c.verdict.Findings = append(c.verdict.Findings, Finding{rule, fmt.Sprintf(format, args...)})
	}
}
