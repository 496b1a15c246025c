package labsim

import (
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
	// rare is set if coveringHistories need not meet it.
	rare bool
}

var knownFailures = []knownFailure{{
	fault:  "a held job is shown as out of touch while it waits for a lost or unknown one, and briefly after an end that is reported late",
	checks: []string{outOfTouchInDoubt, outOfTouchAfterLateEnd},
	rare:   true,
}}

// knownFault returns the known fault that explains a violation, or "".
func (l *lab) knownFault(v *violation) string {
	for _, k := range knownFailures {
		if slices.ContainsFunc(k.checks, func(check string) bool { return strings.HasPrefix(v.Check, check) }) {
			return k.fault
		}
	}
	return ""
}
