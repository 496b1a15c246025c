package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// checkVersions names the machines whose node or agent is older than the newest one in the cluster.
func checkVersions(c wire.Cluster, f *Findings) {
	machines, unnamed := map[string][]string{}, map[string]int{}
	for _, m := range c.Members {
		if m.Version != "" {
			machines[m.Version] = append(machines[m.Version], m.ID)
		}
	}
	for _, a := range c.Agents {
		machines[a.Version], unnamed[a.Version] = append(machines[a.Version], a.Hosts...), a.Count-len(a.Hosts)
	}
	versions := slices.SortedFunc(maps.Keys(machines), compareVersions)
	if len(versions) == 0 {
		return
	}
	newest := versions[len(versions)-1]
	if len(versions) == 1 {
		f.OK("versions", "", "%s everywhere", newest)
		return
	}
	var older []string
	for _, version := range versions[:len(versions)-1] {
		text := version + " on " + strings.Join(slices.Compact(slices.Sorted(slices.Values(machines[version]))), ", ")
		if unnamed[version] > 0 {
			text += fmt.Sprintf(" and %d more", unnamed[version])
		}
		older = append(older, text)
	}
	f.Bad(wire.FindingWarn, "versions", "", "some machines run a version older than "+newest+": "+strings.Join(older, "; "),
		"finish the upgrade, one machine at a time: on each, install the new package, or run `sudo ./treenode upgrade` with the new program (see docs/operating/upgrades.md). "+
			"New features stay off until all nodes are upgraded")
}

// compareVersions orders versions as Semantic Versioning does: 0.9.0, 0.10.0-rc.2, 0.10.0-rc.10, 0.10.0.
func compareVersions(a, b string) int {
	release := func(v string) ([]string, string) {
		v, _, _ = strings.Cut(v, "+")
		numbers, pre, _ := strings.Cut(v, "-")
		return strings.Split(numbers, "."), pre
	}
	aNumbers, aPre := release(a)
	bNumbers, bPre := release(b)
	byPre := slices.CompareFunc(strings.Split(aPre, "."), strings.Split(bPre, "."), compareIdentifiers)
	if aPre == "" || bPre == "" {
		byPre = -byPre
	}
	return cmp.Or(slices.CompareFunc(aNumbers, bNumbers, compareIdentifiers), byPre, strings.Compare(a, b))
}

func compareIdentifiers(a, b string) int {
	x, errA := strconv.Atoi(a)
	y, errB := strconv.Atoi(b)
	if errA == nil && errB == nil {
		return cmp.Compare(x, y)
	}
	return strings.Compare(a, b)
}
