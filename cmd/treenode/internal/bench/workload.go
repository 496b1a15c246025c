package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
)

// workload is one kind of load and the fixture that it needs.
type workload struct {
	name, description string
	// optIn workloads run only when named explicitly.
	optIn bool
	// sharedFixture workloads share one fixture of flat hosts. They may only add claims to it, which
	// are deleted afterwards.
	sharedFixture bool
	// usesGoClient workloads need Target.Client and are skipped if it is nil.
	usesGoClient bool
	// setup adds the fixture's providers. It is nil if the rows do that themselves.
	setup func(w *fixture, o Options)
	rows  func(w *fixture, o Options) []row
}

// row is one line of the table: requests from a number of clients.
type row struct {
	name    string
	clients int
	unit    string
	// prepare, if set, runs before the first request.
	prepare func(ctx context.Context) error
	// after, if set, stops what prepare started.
	after func() error
	// do performs one operation of one or more requests, checks the responses, and returns the units of
	// work done.
	do func(c *caller) (int, error)
}

// caller is one of a row's clients.
type caller struct {
	*connection
	index  int
	random *rand.Rand
	// validated is set once this caller has fully checked a response.
	validated bool
	bytes     int64
	bodyBuf   []byte // request body, reused
}

// rowName returns the name of a workload's row for the given number of clients.
func rowName(workload string, clients int) string { return fmt.Sprintf("%s@%d", workload, clients) }

// Workload describes a workload for --list.
type Workload struct {
	Name  string   `json:"name"`
	About string   `json:"about"`
	Rows  []string `json:"rows"`
	// Asked is set if the workload runs only when named explicitly.
	Asked bool `json:"asked,omitempty"`
}

var workloads = []workload{writes, claims, claimsPost, claimsOne, reads, clientClaims, clientReads, candidatesFlat, candidatesTree, boot, groups, scale, questions, claimsFound, claimsHeld, claimsLimited, few}

// Workloads returns all workloads in the order in which they run. groups is the last default workload,
// because a service that times out on it may stay busy afterwards.
func Workloads(o Options) []Workload {
	var all []Workload
	for _, l := range workloads {
		of := Workload{Name: l.name, About: l.description, Asked: l.optIn}
		for _, r := range l.rows(&fixture{}, o) {
			of.Rows = append(of.Rows, r.name)
		}
		all = append(all, of)
	}
	return all
}

// selectWorkloads returns the named workloads, or the default ones if names is empty.
func selectWorkloads(names []string) ([]workload, error) {
	var chosen []workload
	for _, l := range workloads {
		byDefault := len(names) == 0 && !l.optIn
		if byDefault || slices.Contains(names, l.name) {
			chosen = append(chosen, l)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(workloads, func(l workload) bool { return l.name == name }) {
			return nil, fmt.Errorf("there is no workload %q; see --list", name)
		}
	}
	return chosen, nil
}

// Match reports whether a row name matches a pattern such as "claims@64", "claims@*" or "groups-*".
func Match(pattern, row string) bool {
	matched, err := path.Match(pattern, row)
	return err == nil && matched
}
