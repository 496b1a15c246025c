package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// query is an allocation candidates request and its expected result.
type query struct {
	// resources holds the amounts by group suffix; "" is the unsuffixed group.
	resources map[string]map[string]int
	// extraParams is appended to the query string and starts with "&".
	extraParams string
	// candidates is the expected number of candidates; providers is the expected number of providers in
	// each.
	candidates, providers int
	// sameSubtree lists groups whose providers must be the first group's provider or its children.
	sameSubtree []string
}

// path returns the request path of q, with parameters in a stable order.
func (w *fixture) path(q query) string {
	var parts []string
	for group, amounts := range q.resources {
		var resources []string
		for class, amount := range amounts {
			resources = append(resources, fmt.Sprintf("%s:%d", w.class(class), amount))
		}
		slices.Sort(resources)
		parts = append(parts, "resources"+group+"="+strings.Join(resources, ","))
	}
	slices.Sort(parts)
	return "/allocation_candidates?" + strings.Join(parts, "&") + q.extraParams
}

// candidateRow returns a row in which every client sends the same query.
func (w *fixture) candidateRow(name string, clients int, newQuery func() query) row {
	return row{name: name, clients: clients, unit: "searches", do: func(c *caller) (int, error) {
		q := newQuery()
		a, err := c.expect(http.StatusOK, request{http.MethodGet, w.path(q), nil})
		if err != nil {
			return 0, err
		}
		c.bytes += int64(len(a.body))
		if !c.validated {
			// Validate fully only once per client: parsing takes longer than the request.
			if err := w.checkCandidates(a.body, q); err != nil {
				return 0, fmt.Errorf("candidates: %w", err)
			}
			c.validated = true
			return 1, nil
		}
		if n := bytes.Count(a.body, []byte(`"mappings":`)); n != q.candidates || !bytes.HasSuffix(bytes.TrimSpace(a.body), []byte("}")) {
			return 0, fmt.Errorf("the server returned %d candidates, but the benchmark expects %d", n, q.candidates)
		}
		return 1, nil
	}}
}

type candidate struct {
	Allocations map[string]struct {
		Resources map[string]int `json:"resources"`
	} `json:"allocations"`
	Mappings map[string][]string `json:"mappings"`
}

type candidatesResponse struct {
	Candidates []candidate                `json:"allocation_requests"`
	Summaries  map[string]json.RawMessage `json:"provider_summaries"`
}

// checkCandidates checks the number of candidates, that they are distinct, and that each allocates the
// requested amounts from this fixture's providers.
func (w *fixture) checkCandidates(body []byte, q query) error {
	var a candidatesResponse
	if err := json.Unmarshal(body, &a); err != nil {
		return err
	}
	if len(a.Candidates) != q.candidates {
		return fmt.Errorf("the server returned %d candidates, but the benchmark expects %d", len(a.Candidates), q.candidates)
	}
	parents := map[string]string{}
	for _, p := range w.providers {
		parents[p.uuid] = p.parent
	}
	want := map[string]int{}
	for _, amounts := range q.resources {
		for class, amount := range amounts {
			want[w.class(class)] += amount
		}
	}
	seen := map[string]bool{}
	for _, candidate := range a.Candidates {
		got := map[string]int{}
		for uuid, allocation := range candidate.Allocations {
			if _, ours := parents[uuid]; !ours {
				return fmt.Errorf("the server returned provider %s, which the benchmark did not create", uuid)
			}
			if a.Summaries[uuid] == nil {
				return fmt.Errorf("the response has no summary of provider %s", uuid)
			}
			for class, amount := range allocation.Resources {
				got[class] += amount
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) { // maps are printed in order
			return fmt.Errorf("the server returned a candidate that allocates %v, but the benchmark expects %v", got, want)
		}
		if len(candidate.Allocations) != q.providers {
			return fmt.Errorf("the server returned a candidate with %d providers, but the benchmark expects %d", len(candidate.Allocations), q.providers)
		}
		if len(candidate.Mappings) != len(q.resources) {
			return fmt.Errorf("the server returned a candidate that maps %d groups, but the benchmark expects %d", len(candidate.Mappings), len(q.resources))
		}
		key := fmt.Sprint(candidate.Mappings, candidate.Allocations)
		if seen[key] {
			return fmt.Errorf("the server returned the same candidate twice: %s", key)
		}
		seen[key] = true
		if err := checkSameSubtree(candidate, q.sameSubtree, parents); err != nil {
			return err
		}
	}
	return nil
}

// checkSameSubtree checks that each group's provider is the first group's provider or a child of it.
func checkSameSubtree(c candidate, groups []string, parents map[string]string) error {
	if len(groups) == 0 {
		return nil
	}
	top := c.Mappings[groups[0]]
	for _, g := range groups[1:] {
		providers := c.Mappings[g]
		oneEach := len(top) == 1 && len(providers) == 1
		inSubtree := oneEach && (providers[0] == top[0] || parents[providers[0]] == top[0])
		if !inSubtree {
			return fmt.Errorf("the server returned a candidate whose groups %v are not in one subtree, although the request requires it: %v", groups, c.Mappings)
		}
	}
	return nil
}

func flatQuery(o Options) query {
	return query{resources: map[string]map[string]int{"": {"VCPU": 2, "MEMORY": 2048, "DISK": 20}}, candidates: o.Hosts, providers: 1}
}

var candidatesFlat = workload{
	name: "candidates-flat", description: "GET /allocation_candidates of three classes: every flat host is returned", setup: addFlatHosts, sharedFixture: true,
	rows: func(w *fixture, o Options) []row {
		newQuery := func() query { return flatQuery(o) }
		return []row{w.candidateRow("candidates-flat@1", 1, newQuery), w.candidateRow("candidates-flat@10", 10, newQuery)}
	},
}

// addTrees adds trees of seven providers: a root with a disk, two NUMA nodes, and an FPGA and a GPU
// under each NUMA node.
func addTrees(w *fixture, o Options) {
	for i := range o.Trees {
		name := fmt.Sprintf("host-%d", i)
		root := w.addRoot(name, map[string]int{"DISK": 2000})
		for n := range 2 {
			name := fmt.Sprintf("%s-numa-%d", name, n)
			node := w.addChild(root, name, map[string]int{"VCPU": 32, "MEMORY": 1 << 17})
			w.addChild(node, name+"-fpga", map[string]int{"FPGA": 1})
			w.addChild(node, name+"-gpu", map[string]int{"GPU": 1})
		}
	}
}

var candidatesTree = workload{
	name: "candidates-tree", description: "GET /allocation_candidates over trees of 7 with same_subtree: two of each tree are returned", setup: addTrees,
	rows: func(w *fixture, o Options) []row {
		newQuery := func() query {
			return query{
				resources: map[string]map[string]int{
					"": {"DISK": 20}, "_C": {"VCPU": 2, "MEMORY": 2048}, "_F": {"FPGA": 1}, "_G": {"GPU": 1},
				},
				extraParams: "&group_policy=none&same_subtree=_C,_F,_G",
				candidates:  2 * o.Trees, providers: 4, sameSubtree: []string{"_C", "_F", "_G"},
			}
		}
		return []row{w.candidateRow("candidates-tree@1", 1, newQuery), w.candidateRow("candidates-tree@10", 10, newQuery)}
	},
}

// serverBootLimit is the limit parameter of the candidates query with which Nova boots a server.
const serverBootLimit = 10

var boot = workload{
	name: "boot", description: fmt.Sprintf("GET /allocation_candidates with limit %d, then PUT /allocations of one of them", serverBootLimit), setup: addFlatHosts, sharedFixture: true,
	rows: func(w *fixture, o Options) []row {
		q := flatQuery(o)
		q.candidates, q.extraParams = min(serverBootLimit, o.Hosts), fmt.Sprintf("&limit=%d", serverBootLimit)
		return []row{{name: "boot@10", clients: 10, unit: "boots", do: func(c *caller) (int, error) {
			a, err := c.expect(http.StatusOK, request{http.MethodGet, w.path(q), nil})
			if err != nil {
				return 0, err
			}
			var found struct {
				Candidates []struct {
					Allocations jsonObject `json:"allocations"`
				} `json:"allocation_requests"`
			}
			if err := json.Unmarshal(a.body, &found); err != nil {
				return 0, fmt.Errorf("candidates: %w", err)
			}
			if len(found.Candidates) != q.candidates {
				return 0, fmt.Errorf("the server returned %d candidates, but the benchmark expects %d", len(found.Candidates), q.candidates)
			}
			return 1, w.claimAll(c, found.Candidates[c.random.IntN(len(found.Candidates))].Allocations)
		}}}
	},
}
