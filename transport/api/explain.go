package api

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/unmet"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxHolders limits the holders listed for one resource.
	maxHolders = 5
	// maxScannedClaims limits the claims scanned to find the holders for one response. The closest
	// matches are scanned first.
	maxScannedClaims = 20_000
)

func explainRoutes() []route {
	return []route{
		fitRoute(),
		flavorRoute(),
		{method: http.MethodPost, path: "/v1/explain", reads: true, body: wire.Question{}, response: wire.Explanation{}, serve: (*call).explain},
		{method: http.MethodGet, path: "/v1/unmet", query: []string{"request"}, response: wire.Unmet{}, serve: (*call).unmet},
	}
}

func (c *call) explain() (response, error) {
	q, err := c.decodeQuestion()
	if err != nil {
		return response{}, err
	}
	scope, err := c.beginQuery(q.After)
	if err != nil {
		return response{}, err
	}
	defer scope.release()
	r, err := requestOf(scope.tree, q)
	if err != nil {
		return response{}, err
	}
	resp, err := unmet.Explain(scope.tree, r, c.explanationDetails(scope.tree))
	if err != nil {
		return response{}, invalidSearchError(scope.tree, r, err)
	}
	resp.State, resp.Exceeds = scope.state, c.exceededLimit(scope.tree, q, r)
	return response{body: resp}, nil
}

// unmet lists the queries for which this node's Placement API found no candidates.
func (c *call) unmet() (response, error) {
	return response{body: wire.Unmet{Questions: c.s.unmet.Of(c.query.Get("request"))}}, nil
}

// explanationDetails returns a callback that adds outages to an explanation and, if the caller may read
// consumers, the holders of the missing resources.
func (c *call) explanationDetails(s *tree.State) unmet.Details {
	service := s.Service()
	allowed := c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "")
	budget := maxScannedClaims
	return func(lack *wire.Lack, l *candidates.Lack, condition *candidates.Condition) {
		if condition.Stage == candidates.StageService {
			lack.Outage = showOutage(service, l.Provider)
		}
		if l.Missing == 0 || !allowed {
			return
		}
		all := findHolders(s, l.Among, condition.Detail, &budget)
		lack.MoreHolders = int64(max(0, len(all)-maxHolders))
		lack.Holders = all[:min(len(all), maxHolders)]
	}
}

// findHolders returns the consumers that claim the class on the providers, largest amount first. It
// decrements *budget for each claim that it scans and stops at zero.
func findHolders(s *tree.State, providers []tree.Provider, class string, budget *int) []wire.Holder {
	positions := map[tree.UUID]int{}
	var all []wire.Holder
	for _, provider := range providers {
		p, ok := s.Find(tree.ByUUID(provider.UUID()))
		if !ok {
			continue
		}
		for consumer := range p.Claims(tree.UUID{}) {
			if *budget == 0 {
				break
			}
			*budget--
			for _, a := range consumer.Allocations() {
				if a.Provider.Number() != p.Number() || a.Class != class {
					continue
				}
				u := consumer.UUID()
				i, known := positions[u]
				if !known {
					i, positions[u] = len(all), len(all)
					all = append(all, showHolder(consumer))
					all[i].Since = timeOf(consumer.UpdatedAt())
				}
				all[i].Amount += a.Amount
				all[i].On = append(all[i].On, p.Name())
			}
		}
	}
	slices.SortFunc(all, func(a, b wire.Holder) int {
		return cmp.Or(cmp.Compare(b.Amount, a.Amount), cmp.Compare(a.Consumer, b.Consumer))
	})
	return all
}
