package labsim

import (
	"fmt"
	"slices"
	"strings"
)

// knownFailure is a fault of the product that the checks find, and that is not fixed yet. The summary counts
// the histories that meet it, and they go on. Never add a condition to a check
// in place of an entry here; delete an entry with the fix. docs/internals/testing.md lists the same faults.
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

var knownFailures = []knownFailure{{
	fault:  "a held job is shown as out of touch while it waits for a lost or unknown one, and briefly after an end that is reported late",
	checks: []string{outOfTouchInDoubt, outOfTouchAfterLateEnd},
	rare:   true,
}, {
	fault:  "a submitted job loses its place if its waiter dies before it has stored the ticket that a new leader has issued for a refusal",
	checks: []string{"%s is ahead of %s, which should go first"},
	affects: func(r *request) bool {
		return r.job != nil && r.job.submission != nil && r.job.submission.mayHaveVoidTicket
	},
	rare: true,
}}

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
