package placement

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// ParseCandidatesQuery parses the query string of an allocation candidates request, at the
// newest microversion. If text has more than the query, such as a line of Nova's
// log, it parses from the path's question mark up to the next space or quote.
func ParseCandidatesQuery(text string) (wire.Question, *wire.Error) {
	const path = "allocation_candidates?"
	if i := strings.Index(text, path); i >= 0 {
		text = text[i+len(path):]
		if end := strings.IndexAny(text, " \t\r\n\"'"); end >= 0 {
			text = text[:end]
		}
	}
	c := &call{r: &http.Request{URL: &url.URL{RawQuery: strings.TrimSpace(text)}}, version: maxMicroversion}
	q, f := c.parseCandidateQuery()
	if f != nil {
		return wire.Question{}, &wire.Error{Kind: wire.Rejected, Code: wire.CodeInvalid, Field: "query", Message: f.message}
	}
	return q.question(), nil
}

func (q *candidateQuery) question() wire.Question {
	out := wire.Question{
		Isolate: q.policy == "isolate", SameSubtree: q.sameSubtree, RootForbidden: q.root.forbidden,
		Limit: int64(min(q.limit, wire.CandidatesMax)),
	}
	for _, set := range q.root.required {
		out.RootTraits = append(out.RootTraits, set[0])
	}
	for _, g := range q.groups {
		group := wire.Group{Name: g.suffix, Resources: map[string]int64{}, Forbidden: g.traits.forbidden}
		for _, n := range g.needs {
			group.Resources[n.class] = n.amount
		}
		for _, set := range g.traits.required {
			if len(set) == 1 {
				group.Traits = append(group.Traits, set[0])
			} else {
				group.AnyTraits = append(group.AnyTraits, set)
			}
		}
		for _, m := range g.members {
			var names []string
			for _, a := range m.aggregates {
				names = append(names, a.String())
			}
			switch {
			case m.forbidden:
				group.NotAggregates = append(group.NotAggregates, names...)
			case len(names) == 1:
				group.Aggregates = append(group.Aggregates, names[0])
			default:
				group.AnyAggregates = append(group.AnyAggregates, names)
			}
		}
		if !g.inTree.IsZero() {
			group.InTree = g.inTree.String()
		}
		out.Groups = append(out.Groups, group)
	}
	return out
}
