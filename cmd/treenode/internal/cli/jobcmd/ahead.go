package jobcmd

import (
	"cmp"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// aheadText says whom a job waits behind, such as "41 jobs: ida (7d87bfb5), eva (40 jobs of lr-sweep)".
func aheadText(ahead *wire.JobsAhead) string {
	if ahead == nil {
		return ""
	}
	total := phrase.Count(ahead.Total, "job")
	if ahead.RunningOn != "" {
		total += " running on " + ahead.RunningOn
	}
	if len(ahead.First) == 0 {
		return total
	}
	var parts []string
	rest := ahead.Total
	for _, a := range ahead.First {
		rest -= a.Count
		jobs := phrase.Count(a.Count, "job")
		if a.Count == 1 {
			jobs = strings.TrimSpace(a.ID + " " + a.Name)
		} else if a.Name != "" {
			jobs += " of " + a.Name
		}
		parts = append(parts, cmp.Or(a.User, "unknown")+" ("+jobs+")")
	}
	if rest > 0 {
		parts = append(parts, "and "+render.Number(rest)+" more")
	}
	return total + ": " + strings.Join(parts, ", ")
}
