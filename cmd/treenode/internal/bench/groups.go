package bench

import "fmt"

// groupsLimit is the limit parameter of the groups workload's queries.
const groupsLimit = 1000

// groups requests identical devices, one per group, from roots with identical children. The number of
// assignments is factorial, and is zero if one device is missing.
var groups = workload{
	name: "groups", description: fmt.Sprintf("GET /allocation_candidates, limit %d, one group for each of many identical devices", groupsLimit),
	setup: func(w *fixture, _ Options) {
		devices := func(host, class string, n int) {
			root := w.addRoot(host, nil)
			for i := range n {
				w.addChild(root, fmt.Sprintf("%s-%d", host, i), map[string]int{class: 1})
			}
		}
		devices("one", "FEW", 8)
		devices("left", "MANY", 48)
		devices("right", "MANY", 48)
	},
	rows: func(w *fixture, _ Options) []row {
		of := func(name, class string, n, candidates int) row {
			return w.candidateRow(name, 1, func() query {
				q := query{resources: map[string]map[string]int{}, extraParams: fmt.Sprintf("&group_policy=none&limit=%d", groupsLimit), candidates: candidates, providers: n}
				for i := range n {
					q.resources[fmt.Sprint(i+1)] = map[string]int{class: 1}
				}
				return q
			})
		}
		return []row{
			of("groups-6-of-8", "FEW", 6, groupsLimit), of("groups-8-of-8", "FEW", 8, groupsLimit),
			of("groups-48-of-2x48", "MANY", 48, groupsLimit), of("groups-49-of-2x48", "MANY", 49, 0),
		}
	},
}
