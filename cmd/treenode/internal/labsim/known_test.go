package labsim

import (
	"fmt"
	"slices"
	"strings"
)

// knownFailure is a fault of the product that the checks find, and that is not fixed yet. The summary counts
// the histories that meet it, and they go on. Never add a condition to a check
// in place of an entry here; delete an entry with the fix. docs/reliability.md lists the same faults.
type knownFailure struct {
	fault string
	// checks are the beginnings of the formats of the checks that it breaks.
	checks []string
	// affects reports whether it affects a job or a timed claim that the violation names. It is nil if the checks
	// find nothing else.
	affects func(*request) bool
	// rare is set if coveringHistories need not meet it.
	rare bool
}

var knownFailures = []knownFailure{
	{
		fault:  "a job from before level 9 takes a release in an outage for the end of its lease",
		checks: []string{"%s has its claim, although the release", "%s runs on, although its release"},
		affects: func(r *request) bool {
			return r.job != nil && r.job.wasUnconfirmed && r.lab.plan.upgrades && r.job.granted.Before(r.lab.upgradedAt)
		},
		rare: true,
	},
}

// knownFault returns the known fault that explains a violation with the given arguments, or "".
func (l *lab) knownFault(v *violation, args []any) string {
	for _, k := range knownFailures {
		breaks := slices.ContainsFunc(k.checks, func(check string) bool { return strings.HasPrefix(v.Check, check) })
		affected := k.affects == nil || slices.ContainsFunc(args, func(arg any) bool {
			r := l.requestNamed(fmt.Sprint(arg))
			return r != nil && k.affects(r)
		})
		if breaks && affected {
			return k.fault
		}
	}
	return ""
}
