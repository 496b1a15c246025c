package check

import (
	"cmp"
	"slices"
)

// checkRevisions checks that every acknowledged change has its own revision, and that every revision
// can be attributed to an operation.
func (c *checker) checkRevisions() {
	for _, pair := range c.owners.duplicates {
		c.addFinding(RuleLost, "two acknowledged changes have the same revision:\n  %s\n  %s", pair[0], pair[1])
	}
	unknown := 0
	for _, o := range c.h.Ops {
		switch {
		case o.Kind.Reads():
		case o.Outcome == Unknown:
			unknown++
		case o.Outcome == OK && o.Revision < c.owners.first:
			c.addFinding(RuleLost, "an acknowledged change has a revision from before the history:\n  %s", o)
		}
	}
	if gaps := c.owners.gaps(); gaps > unknown {
		c.addFinding(RuleTwice, "%d revisions were made by no acknowledged change, and only %d outcomes are unknown", gaps, unknown)
	}
}

// checkRealTime checks that each response reflects every operation that returned before its call.
func (c *checker) checkRealTime() {
	var calls, returns []*Op
	for _, o := range c.h.Ops {
		if o.Outcome != OK || o.Revision == 0 {
			continue
		}
		returns = append(returns, o)
		if o.Level == "" || o.Level == Linearizable {
			calls = append(calls, o)
		}
	}
	slices.SortFunc(calls, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortFunc(returns, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
	var newest *Op
	for _, o := range calls {
		for len(returns) > 0 && returns[0].Return < o.Call {
			if newest == nil || returns[0].Revision > newest.Revision {
				newest = returns[0]
			}
			returns = returns[1:]
		}
		switch {
		case newest == nil:
		case o.Kind.Reads() && o.Revision < newest.Revision:
			c.addFinding(RuleStale, "a linearizable read shows less than was known before it was called:\n  known %s\n  read  %s", newest, o)
		case !o.Kind.Reads() && o.Revision <= newest.Revision && newest != o:
			c.addFinding(RuleLost, "a change has a revision that was known before it was called:\n  known  %s\n  change %s", newest, o)
		}
	}
}

// checkSessions checks that each session read is at least as new as its minimum index.
func (c *checker) checkSessions() {
	for _, o := range c.h.Ops {
		if o.Level == Session && o.Outcome == OK && o.Index < o.MinIndex {
			c.addFinding(RuleSession, "index %d was requested:\n  %s", o.MinIndex, o)
		}
	}
}

// checkIndexes checks that revisions never decrease with the index, and that all reads at one index
// have the same revision.
func (c *checker) checkIndexes() {
	var all []*Op
	for _, o := range c.h.Ops {
		if o.Outcome == OK && o.Index != 0 && o.Revision != 0 {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(a, b *Op) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Revision, b.Revision))
	})
	var newest *Op
	for i, o := range all {
		switch {
		case newest != nil && o.Index > newest.Index && o.Revision < newest.Revision:
			c.addFinding(RuleIndex, "a greater index shows an older revision:\n  %s\n  %s", newest, o)
		case i > 0 && all[i-1].Index == o.Index && all[i-1].Kind.Reads() && all[i-1].Revision != o.Revision:
			// A write's revision may be from the middle of its log entry, but reads see only complete
			// entries.
			c.addFinding(RuleIndex, "one index shows two revisions:\n  %s\n  %s", all[i-1], o)
		}
		if newest == nil || o.Revision > newest.Revision {
			newest = o
		}
	}
}

// checkReads checks that no read, at any level, shows exceeded capacity or half a transaction.
func (c *checker) checkReads() {
	for _, o := range c.h.Ops {
		if o.Providers == nil {
			continue
		}
		for p, at := range o.Providers {
			if IsFixed(p) && at.Exists && at.Used > FixedTotal {
				c.addFinding(RuleCapacity, "%s has %d, and %d are in use:\n  %s", ProviderName(p), at.Total, at.Used, o)
			}
		}
		if left, right := o.Providers[PairLeft], o.Providers[PairRight]; left.Total != right.Total || left.Exists != right.Exists {
			c.addFinding(RuleHalf, "the halves of the pair are %d and %d:\n  %s", left.Total, right.Total, o)
		}
	}
}

// checkRejections checks that every rejection has a code that the model knows.
func (c *checker) checkRejections() {
	for _, o := range c.h.Ops {
		expected := expectedCodes[o.Code] || (o.Kind.Amends() && o.Code == codeInvalid)
		if o.Outcome == Rejected && !expected {
			c.addFinding(RuleRefusal, "%s", o)
		}
	}
}
