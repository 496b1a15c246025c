package unmet

import (
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// Details adds information to a shortfall: who holds the resource, or why it is out
// of service.
type Details func(out *wire.Lack, l *candidates.Shortfall, c *candidates.Condition)

// Explain reports what prevents r from being satisfied in s. It leaves the log
// index unset, since it does not know it. add may be nil.
func Explain(s *tree.State, r *candidates.Request, add Details) (*wire.Explanation, error) {
	explanation, err := candidates.Explain(s, r)
	if err != nil {
		return nil, err
	}
	out := &wire.Explanation{
		Revision: s.Revision(),
		Trees:    int64(explanation.Trees), Providers: int64(explanation.Providers), Found: int64(explanation.Found), Elsewhere: int64(explanation.Elsewhere), Apart: int64(explanation.Apart), Cut: explanation.GaveUp,
		Taken: int64(explanation.Taken), OutOfService: int64(explanation.OutOfService), Never: int64(explanation.Never),
		Conditions: []wire.Condition{}, Nearest: []wire.Miss{},
	}
	for _, c := range explanation.Conditions {
		detail := c.Detail
		if c.Not {
			detail = "!" + detail
		}
		out.Conditions = append(out.Conditions, wire.Condition{
			Kind: c.Stage.String(), Group: c.Suffix, Detail: detail, Amount: c.Amount,
			Trees: int64(c.Trees), Providers: int64(c.Providers), Without: int64(c.Without),
			Lower: c.Lower, LowerTrees: int64(c.LowerTrees),
		})
	}
	for _, m := range explanation.GPUModels {
		out.GPUModels = append(out.GPUModels, wire.GPUModel(m))
	}
	for _, m := range explanation.Nearest {
		miss := wire.Miss{Provider: m.Top.UUID().String(), Name: m.Top.Name(), Verdict: m.Verdict.String()}
		for i := range m.Shortfalls {
			l := &m.Shortfalls[i]
			lack := wire.Lack{
				Provider: l.Provider.UUID().String(), Name: l.Provider.Name(), Condition: int64(l.Condition), Free: l.Free, Missing: l.Missing, Most: l.Max,
			}
			if l.Sibling.Exists() {
				lack.Sibling = l.Sibling.Name()
			}
			if add != nil {
				add(&lack, l, &explanation.Conditions[l.Condition])
			}
			miss.Lacks = append(miss.Lacks, lack)
		}
		out.Nearest = append(out.Nearest, miss)
	}
	return out, nil
}

// Emptied returns the kind of the condition that eliminated the last tree.
func Emptied(e *wire.Explanation) string {
	for _, c := range e.Conditions {
		if c.Trees == 0 {
			return c.Kind
		}
	}
	return "none" // there are candidates, so the query failed in a different state
}
